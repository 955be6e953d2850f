---
minor_changes:
  - playbooks - a run loads only the code that it uses, and the hosts list their scheduled snapshots at the same time.
  - node - the manual has a file for HAProxy that gives Go clients HTTP/2, and keeps their addresses.
