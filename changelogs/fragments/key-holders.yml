---
bugfixes:
  - build, grow - with key holders and a snapshot schedule, they no longer fail on a server that has joined and is still
    sealed.
  - build, grow and the other playbooks that verify the stored keys - they no longer warn that they cannot verify keys
    which the key holders have.
  - build, rolling_restart - a restart that times out while a server waits for the key holders says so.
