version: 2
tasks:
- name: e2e
  when: {kubernetes: ">=1.30"}
  cmd: "false"
  expect: {members: {voters: 3}}
