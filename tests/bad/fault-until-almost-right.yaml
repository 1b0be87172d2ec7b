version: 2
cluster: {controlPlanes: 2}
tasks:
- name: join
  join: {}
  faults:
  - on: {after: 5s}
    do: {partition: {from: cp2, to: first}}
    until: stepEnd
  - on: {after: 9s}
    do: {partition: {from: cp2, to: first}}
    until: 30
