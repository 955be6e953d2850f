# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - supports ``allow_slashes_in_identity_templates`` once the upgrade to data format 5 is finished.
  - node - logins accept signed userinfo, a reviewer token that is no JWT, several keys in one text, key sets of any length and longer JWTs.
  - node - a refused browser login gives the provider's reason, and a mount asks its provider for up to 256 logins at once.
  - node - a page of entity names or aliases no longer reads every entity, and entities share their groups in memory.
bugfixes:
  - node - reads at a standby no longer fail while identities are written, and a standby accepts auth settings as large as the leader does.
  - node - the web UI shows all of a folder under ``pagination_limit``, and leads from a standby that redirects to the active server.
breaking_changes:
  - >-
    upgrade playbook, raft_upgrade - the upgrade stays unfinished if a stored policy would newly let its holders get other policies, such as
    one for ``auth/token/*`` from 0.2.0. Narrow it, or name it in ``holdfast_accept_policies`` or the option ``accept_policies``.
  - >-
    node - a write of settings with a field that its path does not have gets 200 with a warning instead of 204, unless it is empty or false.
    It gets 400 if the field is a restriction, such as ``bound_cidrs`` in an AppRole role.
    Such fields never had an effect, so remove them.
  - >-
    node - ``null`` in ``member_entity_ids`` or ``member_group_ids`` empties the group, as in OpenBao. Leave the field out to keep the members.
    An external group with members refuses that field. A group alias ignores ``entity_id``; use ``canonical_id``.
  - >-
    node - the ID token of a browser login must have the discovered issuer, whatever ``bound_issuer`` says. Every key in an item of
    ``jwt_validation_pubkeys`` or ``pem_keys`` now counts, so remove those that you do not trust.
  - >-
    node - a Kubernetes login is refused if the review has an error, names another account than the token, or does not confirm the
    token's audience.
security_fixes:
  - node - a deny rule no longer lapses during a change of more than 500 memberships, or after a crash in one.
  - node - revoking the tokens of a userpass user covers every spelling of the name.
  - node - writing the ``config`` of a JWT or OIDC mount ends the keys that the provider has withdrawn.
  - node - handlers get only the fields that their path declares, so another name for a field cannot avoid ``allowed_parameters``.
