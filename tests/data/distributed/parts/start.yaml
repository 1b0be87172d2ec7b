version: 2
tasks:
- {name: init, init: {}}
