# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of this run that another command needs to log in and to decrypt."""

from __future__ import annotations

import argparse
import enum
import re
import shlex
import typing as t

from .._ansible import run_state


class Need(enum.Flag):
    """The purposes of options."""

    VAULT = enum.auto()
    CONNECTION = enum.auto()
    BECOME = enum.auto()
    ALL = VAULT | CONNECTION | BECOME


class Option(t.NamedTuple):
    """An option of ansible and ansible-playbook. `key` is its name in Ansible's parsed values."""

    need: Need
    name: str
    key: str
    prompt: str = ""  # the option that asks for the password, if its file cannot be read again


OPTIONS = (
    Option(Need.CONNECTION, "-u", "remote_user"),
    Option(Need.CONNECTION, "-c", "connection"),
    Option(Need.CONNECTION, "-T", "timeout"),
    Option(Need.CONNECTION, "--private-key", "private_key_file"),
    Option(Need.CONNECTION, "--ssh-common-args", "ssh_common_args"),
    Option(Need.CONNECTION, "--ssh-extra-args", "ssh_extra_args"),
    Option(Need.CONNECTION, "--sftp-extra-args", "sftp_extra_args"),
    Option(Need.CONNECTION, "--scp-extra-args", "scp_extra_args"),
    Option(Need.CONNECTION, "-k", "ask_pass"),
    Option(Need.CONNECTION, "--connection-password-file", "connection_password_file", prompt="-k"),
    Option(Need.BECOME, "-b", "become"),
    Option(Need.BECOME, "--become-method", "become_method"),
    Option(Need.BECOME, "--become-user", "become_user"),
    Option(Need.BECOME, "-K", "become_ask_pass"),
    Option(Need.BECOME, "--become-password-file", "become_password_file", prompt="-K"),
    Option(Need.VAULT, "-J", "ask_vault_pass"),
    # -J cannot be combined with another password file.
    Option(Need.VAULT, "--vault-password-file", "vault_password_files", prompt="--vault-id prompt"),
    Option(Need.VAULT, "--vault-id", "vault_ids", prompt="--vault-id {label}prompt"),
)
# Standard input and the shell's <(...) end with the run. Ansible may have followed their links.
# The source of a vault ID may have a label.
STREAM = re.compile(r"(?P<label>[^@]*@)?(-|/dev/stdin|/dev/(fd|pts)/\d+|/proc/[^/]+/fd/.+|.+ \(deleted\))")
# SSH arguments can contain a password in a variable, or in the command of another program than ssh.
MAY_HAVE_SECRET = re.compile(r"""sshpass|setenv|command(=|\s)(?![\s='"]*(\S*/)?ssh\s)""", re.IGNORECASE)


def of_this_run(needs: Need = Need.ALL) -> str:
    """Return the quoted options of this run that serve these `needs`, with a space before each."""
    if not run_state.cli_option("args"):  # Another program that loads the plugins has other options.
        return ""
    defaults = _defaults()
    words = []
    for option in OPTIONS:
        given = run_state.cli_option(option.key)
        if option.need in needs and given and given != defaults[option.key]:
            values = given if isinstance(given, (list, tuple)) else [given]
            words += [option.name if value is True else _printed(option, str(value)) for value in values]
    return "".join(f" {word}" for word in words if word)


def _defaults() -> dict[str, t.Any]:
    """Return the values that a command without options has, among them those from ansible.cfg."""
    from ansible.cli.arguments import option_helpers  # The import checks the terminal, as for a command of Ansible.

    parser = argparse.ArgumentParser()
    option_helpers.add_connect_options(parser)
    option_helpers.add_runas_options(parser)
    option_helpers.add_vault_options(parser)
    return vars(parser.parse_args([]))


def _printed(option: Option, value: str) -> str:
    """Return an option with its quoted value, or an empty string if it cannot be repeated."""
    if stream := STREAM.fullmatch(value):
        return option.prompt.format(label=shlex.quote(stream["label"]) if stream["label"] else "")
    if option.name.endswith("-args") and MAY_HAVE_SECRET.search(value):
        return ""
    separator = "=" if value.startswith("-") else " "  # Ansible would take the value for another option.
    return f"{option.name}{separator}{shlex.quote(value)}"
