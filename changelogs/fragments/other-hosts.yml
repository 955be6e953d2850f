# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - ``holdfast_release`` takes a version such as ``openbao 2.6.2``, or a URL. The controller downloads the release and verifies
    its signature.
  - holdfast_node - with the default ``python3``, an installation keeps its interpreter, and a new one finds or installs a newer Python if
    necessary. To move an installation to the system's Python, set ``holdfast_node_python`` to ``/usr/bin/python3``.
  - playbooks - packages are installed with ``apt-get`` or ``dnf`` directly, because Ansible's module does not work on RHEL 8.
  - playbooks - ``HOLDFAST_FORK=0`` in the environment runs the controller's modules in Ansible's usual way.
  - holdfast_node - restores SELinux labels, warns of FIPS mode, and refuses to install a version that fapolicyd would not let run.
breaking_changes:
  - drill - a limit of the host, such as a process that is killed for lack of memory, gives the verdict ``refused`` instead of ``failed``.
    With a transit or AWS KMS seal it gives ``archive_only``.
bugfixes:
  - playbooks - the snapshot job, the drill and ``recover_quorum`` work on hosts with Python 3.8 and 3.9.
  - playbooks - the controller works without ``os.memfd_create``, and without a home directory of its account.
  - snapshot_job - the job keeps running after an upgrade of the distribution has replaced Python.
  - drill - the sandbox needs no capability, and runs a server program that only its own account may execute.
