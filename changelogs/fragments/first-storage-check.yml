---
bugfixes:
  - node - with ``ha_storage``, a server that led right after its start gave up leadership at once if its first
    check of the storage failed. It now waits eight seconds, as it does later.
