version: 2
invariants: {off: [stale-reads]}
tasks:
- init: {}
