version: 2
summary: The version is unknown, so a task is skipped
tasks:
- {name: passes, cmd: "true"}
- name: skipped
  when: {kubernetes: ">=1.30"}
  cmd: "false"
