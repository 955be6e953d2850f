# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - holdfast_node - ``--diff`` could print a secret that someone had written into a server's configuration or unit on
    the host, such as a seal's ``token="..."`` without spaces. The diff now lists the parsed settings in alphabetical
    order. It leaves out comments, values that look like secrets, the values of settings that the inventory does not
    have, and the whole of a file with a syntax error. Replace any secret that is in a saved log.
  - holdfast_node, snapshot_job - ``--diff`` no longer prints the variables of a unit, or commands that someone has
    added to a unit or to the logrotate file on the host.
breaking_changes:
  - holdfast_node - the checks of a server's storage, seal, product and cluster missed settings in a configuration that
    was reformatted or damaged on the host, and so allowed changes that cut the server off from its data. They now read
    any spelling of HCL or JSON. ``build`` still repairs a damaged file, with a warning. If the file no longer shows the
    storage, and the run might change it, repair the file first with the settings of the server's last start.
