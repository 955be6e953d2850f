# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The addresses and the certificates that a run would give the servers, and the rules for them."""

from __future__ import annotations

import typing as t

from ...module_utils._base.address import covers, endpoint, host_of, is_ip, shared_name, url
from ...module_utils._base.text import playbook_arguments
from ...module_utils._cluster import client_variables
from ...module_utils._host.facts import certificates
from ...module_utils._host.network.routes import is_loopback
from ...module_utils._host.pki.x509 import describe_certificate
from . import command_line
from .inventory.hosts import are_on_several_machines
from .inventory.values import absolute
from .run_inputs import RunInputs


def issues_certificate(inputs: RunInputs, host: str) -> bool:
    """Return whether the playbooks issue a host's certificate."""
    return inputs.paths.certificates.issued_by_us and not inputs.hostvars[host].get("holdfast_tls_cert")


def certificate_file(inputs: RunInputs, host: str) -> str:
    """Return the path of a host's certificate on the controller."""
    own_certificate = absolute(inputs.hostvars[host].get("holdfast_tls_cert"))
    return own_certificate or f"{inputs.paths.certificates.directory}/{host}.pem"


def stored_names(inputs: RunInputs, host: str) -> list[str] | None:
    """Return the names in a host's certificate on the controller, or None if it cannot be read."""
    return names_in(certificates(certificate_file(inputs, host)))


def names_in(pem: str) -> list[str] | None:
    """Return the names in a certificate, or None if it cannot be read."""
    expiry, names, _lifetime = describe_certificate(pem)
    return None if expiry is None else names


def built_names(inputs: RunInputs, host: str, planned_names: t.Sequence[str] = ()) -> list[str] | None:
    """Return the names in the certificate that the playbook build would install, or None if they are unknown.

    With `planned_names` from the host's entry in the plan, the inventory's addresses are not evaluated again.
    """
    if issues_certificate(inputs, host) and host in inputs.wanted:
        return [name.partition(":")[2] for name in planned_names or inputs.members[host].names]
    return stored_names(inputs, host)


def server_name(inputs: RunInputs) -> str:
    """Return the name that the controller expects in every certificate, or "" if it expects each server's address."""
    from_environment = client_variables.value(inputs.environment, "TLS_SERVER_NAME")
    return inputs.variables.text("holdfast_tls_server_name") or from_environment


def _served_names(inputs: RunInputs, host: str) -> list[str] | None:
    """Return the names in a server's certificate. Without an inspection, the controller's copy stands in for it."""
    inspection = inputs.registered(host).inspection
    return names_in(inspection["certificate"]) if "certificate" in inspection else stored_names(inputs, host)


def with_outdated_certificates(inputs: RunInputs) -> list[str]:
    """Return the hosts whose certificate lacks their API address, until the playbook build replaces it."""
    if server_name(inputs) or inputs.service:
        return []
    hosts = []
    for host, member in inputs.members.items():
        served = _served_names(inputs, host)
        address = host_of(member.url)
        if served and not covers(served, address) and covers(built_names(inputs, host) or (), address):
            hosts.append(host)
    return hosts


def name_in_all_certificates(inputs: RunInputs) -> str:
    """Return a name that all servers' certificates have, both before and after the playbook build, or ""."""
    certificates = []
    for host in inputs.members:
        certificates += [_served_names(inputs, host), built_names(inputs, host)]
    return shared_name([names for names in certificates if names])


def _with_unsuitable_certificates(inputs: RunInputs) -> list[str]:
    """Return the hosts whose certificate would lack their API address after the playbook build too."""
    if server_name(inputs) or inputs.service:
        return []
    hosts = []
    for host, member in inputs.members.items():
        names = built_names(inputs, host)
        if names and not covers(names, host_of(member.url)):
            hosts.append(host)
    return hosts


def dropped_api_addresses(inputs: RunInputs, host: str, new_names: t.Sequence[str] | None) -> list[str]:
    """Return a server's former API addresses that its certificate has, and that one with `new_names` would lack.

    A name that leaves the certificate while the API address stays is dropped on purpose.
    """
    served = _served_names(inputs, host)
    new_url = inputs.members[host].url
    if not served or new_names is None:
        return []
    configured = inputs.registered(host).inspection.get("api_addr")
    if configured and not _advertises_other_address(inputs, host):
        candidates = [] if endpoint(configured)[0] == endpoint(new_url)[0] else [url(configured)]
    elif covers(served, host_of(new_url)):
        candidates = []
    else:  # Only the certificate shows the old address.
        _new_host, port = endpoint(new_url)
        candidates = [url(name, port) for name in served if "*" not in name]
    return [old for old in candidates if covers(served, host_of(old)) and not covers(new_names, host_of(old))]


def safe_order(inputs: RunInputs, old_urls: t.Mapping[str, t.Sequence[str]]) -> str:
    """Return the steps with which the clients of each host's old addresses keep working."""
    entries = []
    for host, urls in old_urls.items():
        names = [f"IP:{name}" if is_ip(name) else f"DNS:{name}" for name in map(host_of, urls)]
        entries.append(f"{' and '.join(names)} for {host}")
    if all(issues_certificate(inputs, host) for host in old_urls):
        first_step = f"add the old address to holdfast_pki_subject_alt_names ({', '.join(entries)})"
    else:
        first_step = f"provide a certificate (holdfast_tls_cert) that also has the old address ({', '.join(entries)})"
    return (
        f"First {first_step}, and make the change. Then move the clients to the new address. Only then drop the old "
        "one from the certificate, with another build"
    )


def api_change_advice(inputs: RunInputs) -> str:
    """Return the way to new certificates, if the controller rejects the present ones at new API addresses, or ""."""
    if unsuitable := _with_unsuitable_certificates(inputs):
        return (
            f"The certificate of {', '.join(unsuitable)} lacks its API address. Provide one with that address "
            "(holdfast_tls_cert), or set holdfast_tls_server_name to a name that it has"
        )
    hosts = with_outdated_certificates(inputs)
    if not hosts:
        return ""
    cause = f"The inventory has a new API address for {', '.join(hosts)}, which the server's certificate lacks"
    dropped = {host: dropped_api_addresses(inputs, host, built_names(inputs, host)) for host in hosts}
    if old_urls := {host: urls for host, urls in dropped.items() if urls}:
        cause += f". If the old address still works, its clients need this order. {safe_order(inputs, old_urls)}"
    name = name_in_all_certificates(inputs)
    if not name:
        command = command_line.for_this_inventory("build", inputs.variables)
        return (
            f"{cause}. Change one host at a time if the old addresses work, or else stop those servers. Run: {command}"
        )
    if inputs.leave_sealed:
        cause += f". The key holders can unseal it with -e holdfast_tls_server_name={name}"
    command = command_line.for_this_inventory(playbook_arguments("build", tls_server_name=name), inputs.variables)
    return f"{cause}. Install new certificates, and verify the present ones by another name: {command}"


def check_server_name(inputs: RunInputs) -> str:
    """Refuse a name from the environment that a new server's certificate would lack. It may be another cluster's."""
    name = server_name(inputs)
    variables = list(filter(inputs.environment.get, client_variables.names("TLS_SERVER_NAME")))
    asks_to_skip = client_variables.means_skip(client_variables.value(inputs.environment, "SKIP_VERIFY"))
    skips_verification = asks_to_skip and not inputs.paths.certificates.trusted
    if not variables or inputs.variables.text("holdfast_tls_server_name") or skips_verification:
        return ""
    for host, member in inputs.members.items():
        if host not in inputs.play_hosts or not member.url.startswith("https:"):
            continue
        new_names = built_names(inputs, host)
        if new_names is None or covers(new_names, name):
            continue
        if covers(names_in(inputs.registered(host).inspection.get("certificate") or "") or (), name):
            continue  # check_certificates explains that.
        return (
            f"The environment sets {' and '.join(variables)} to {name}, which the certificate of {host} lacks, so this "
            f"controller would reject it. Nothing was changed. If that is for another cluster, run: unset "
            f"{' '.join(variables)}. Otherwise add the name to the certificates"
        )
    return ""


def check_loopback(inputs: RunInputs) -> str:
    """Refuse to give loopback addresses to servers on several machines. The hosts' inspection makes this more exact."""
    only_reboots = "holdfast_reboot" in inputs.playbook.variables and inputs.reboots
    if inputs.service or only_reboots:  # No configuration is written.
        return ""
    settings = []
    for host, member in inputs.members.items():
        if host not in inputs.play_hosts:
            continue
        if is_loopback(host_of(member.url)) and not _advertises_other_address(inputs, host):
            settings.append(f"{host} (holdfast_node_api_addr {member.url})")
        elif is_loopback(host_of(member.cluster_addr)):
            settings.append(f"{host} (holdfast_node_cluster_addr {member.cluster_addr})")
    servers = [(member, inputs.hostvars[host]) for host, member in inputs.members.items()]
    if not settings or not are_on_several_machines(servers):
        return ""
    return (
        "The servers run on several machines, so neither their clients nor the other servers could reach them at a "
        f"loopback address: {', '.join(settings)}. Nothing was changed. Give each server its address in the hosts' "
        "network. If this controller reaches the hosts only through SSH, also set holdfast_proxy: ssh"
    )


def _advertises_other_address(inputs: RunInputs, host: str) -> bool:
    """Return whether a server's own settings name an API address that other machines can use."""
    settings = inputs.hostvars[host].get("holdfast_node_settings")
    if not isinstance(settings, t.Mapping) or not settings.get("api_addr"):
        return False
    return not is_loopback(host_of(settings["api_addr"]))


def check_certificates(inputs: RunInputs, issues: bool) -> str:
    """Refuse to replace a certificate that has a server's address by one that lacks it.

    `issues` is true if the run first brings the certificates on the controller up to date.
    """
    for host, member in inputs.members.items():
        name = server_name(inputs) or host_of(member.url)
        installed = names_in(inputs.registered(host).inspection.get("certificate") or "")
        if host not in inputs.play_hosts or not covers(installed or (), name):
            continue
        new_names = built_names(inputs, host) if issues else stored_names(inputs, host)
        if new_names is None or covers(new_names, name):
            continue
        if not issues_certificate(inputs, host):
            remedy = "Provide one with that name (holdfast_tls_cert), or set holdfast_tls_server_name"
        elif issues:
            remedy = "Add that name to holdfast_pki_subject_alt_names"
        else:
            remedy = "Run the playbook build first, which issues one for the inventory's address"
        return (
            f"{host} would get a certificate that lacks {name}, and its clients would reject it "
            f"({certificate_file(inputs, host)}). Nothing was changed. {remedy}"
        )
    return ""
