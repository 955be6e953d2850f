# SPDX-License-Identifier: GPL-3.0-or-later
---
# The execution environment of the jobs, for a copy of this directory:
#   ansible-builder build -f execution-environment.yml -t holdfast-ee
# What the collection needs in Python comes with it.
version: 3
images:
  base_image:
    name: quay.io/centos/centos:stream9
dependencies:
  python_interpreter:
    package_system: python3.12
    python_path: /usr/bin/python3.12
  # From 2.19 on, jobs do not see the facts that AWX 24 keeps.
  ansible_core:
    package_pip: ansible-core==2.18.19
  ansible_runner:
    package_pip: ansible-runner==2.4.3
  # Jobs get the collection only from this image. To install it from git, use name: git+URL, type: git, and a tag or
  # commit as the version.
  galaxy:
    collections:
      - name: holdfast.raft
        version: "==0.11.0"
  system:
    - openssh-clients [platform:rpm]
    - sshpass [platform:rpm]
    - gnupg2 [platform:rpm]  # gpgv verifies the releases of OpenBao and Vault.
    # For clusters whose data is in a database: pg_dump refuses a server that is newer than itself.
    - postgresql18 [platform:rpm]
additional_build_steps:
  append_base:
    - >-
      RUN dnf install -y "https://download.postgresql.org/pub/repos/yum/reporpms/EL-9-$(uname
      -m)/pgdg-redhat-repo-latest.noarch.rpm" && dnf module disable -y postgresql
  prepend_galaxy:
    - RUN dnf install -y git-core  # for a collection that comes from git
