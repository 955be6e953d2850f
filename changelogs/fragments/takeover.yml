---
breaking_changes:
  - >-
    status - a standby whose host cannot use any audit device is now the problem ``audit_unusable``. Like a standby that
    lacks a plugin, it no longer counts towards the failure tolerance. Before, the cluster was called healthy, and
    failed its clients once that server led.
  - >-
    build, grow, shrink, rolling_restart, upgrade, adopt - a run refuses to restart, remove or demote a serving leader
    while a possible successor lacks its audit devices or a plugin. ``holdfast_override=takeover`` accepts the risk.
minor_changes:
  - >-
    status - new warnings name OpenBao's namespaces that are sealed, or that a change of leader would seal. A run that
    moves the leadership names them first, also in check mode.
  - status - the warning ``audit_device_failing`` names a host that cannot use one of several audit devices.
bugfixes:
  - >-
    build, grow, shrink, rolling_restart, restore, recover_quorum - the closing report names a host that lacks a mount's
    plugin or the receiver of an audit device, and does not call the cluster healthy.
  - status - the advice to set ``disable_standby_reads`` names its price for namespaces that have their own seal.
