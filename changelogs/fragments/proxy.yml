---
major_changes:
  - >-
    playbooks - with ``holdfast_proxy: ssh``, the controller reaches each server's API through SSH, also behind a
    bastion. The variable also takes the URL of an HTTP or SOCKS5 proxy.
minor_changes:
  - modules, cluster inventory plugin - the new option ``proxy`` takes the URL of an HTTP or SOCKS5 proxy.
breaking_changes:
  - playbooks - ``holdfast_proxy`` now has a meaning. Rename a variable of your own that has this name.
