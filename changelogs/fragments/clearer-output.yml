---
minor_changes:
  - adopt - the output says that the file of secrets is not encrypted, and that values from a vars plugin such as sops
    are written decrypted.
  - migrate - a run with ``--check`` ends with the confirmation that the move needs.
  - rebuild - the run says if it creates a new CA, also with ``--check``.
bugfixes:
  - adopt - the command that ``--check`` suggests repeats ``holdfast_accept_differences``. Without it, that command was
    refused.
  - playbooks - the final summary no longer lists a problem that has passed during the closing check.
  - status - without root, the data files are no longer listed as not checked if their server has verified them.
