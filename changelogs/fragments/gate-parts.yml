---
minor_changes:
  - >-
    make gates - the release checks include the slow tests of the four main modules, and of ``build``, ``grow``,
    ``shrink`` and ``restore``.
  - >-
    make gates - ``hosts/bastion_speed``, ``hosts/leaks_previous`` and the parts that repeat other tests run only when
    ``GATE`` names them, and no longer with their whole gate.
