---
breaking_changes:
  - adopt - values from a vars plugin such as sops are left out of the written inventory, and named for you to copy. If
    you adopted a cluster with such a plugin, look for decrypted values in both written files and in their history.
