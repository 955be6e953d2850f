---
breaking_changes:
  - awx - ``configure.yml`` gives the pod of a new container group ``fsGroup`` 1000, so that jobs can write to a new
    volume. On OpenShift, set ``holdfast_awx_fs_group`` to ``auto``. An existing pod keeps its group, or stays without.
minor_changes:
  - awx - ``holdfast_awx_repository_credential`` and ``holdfast_awx_registry_credential`` name the credentials for a
    private repository and registry.
  - awx - the execution environment lists the package of ``gpgv``.
bugfixes:
  - awx - ``configure.yml`` keeps changes that were made in AWX to the container group's pod and to the image's pull
    policy.
  - awx - ``configure.yml`` refuses a credential for a repository, a registry or Galaxy in ``holdfast_awx_credentials``
    before it changes anything.
