# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of this run that another command needs to log in and to decrypt.

They come from the command line as it was typed. Ansible's parsed values include the defaults from ansible.cfg.
"""

from __future__ import annotations

import argparse
import enum
import re
import shlex
import sys
import typing as t

from ansible import context


class Need(enum.Flag):
    """The purposes of options."""

    VAULT = enum.auto()
    CONNECTION = enum.auto()
    BECOME = enum.auto()
    ALL = VAULT | CONNECTION | BECOME


class Option(t.NamedTuple):
    """An option of ansible and ansible-playbook. The first of its `names` is printed."""

    need: Need
    names: str
    has_value: bool = True
    prompt: str = ""  # the option that asks for the password, if its file cannot be read again


OPTIONS = (
    Option(Need.CONNECTION, "-u --user"),
    Option(Need.CONNECTION, "-c --connection"),
    Option(Need.CONNECTION, "-T --timeout"),
    Option(Need.CONNECTION, "--private-key --key-file"),
    Option(Need.CONNECTION, "--ssh-common-args"),
    Option(Need.CONNECTION, "--ssh-extra-args"),
    Option(Need.CONNECTION, "--sftp-extra-args"),
    Option(Need.CONNECTION, "--scp-extra-args"),
    Option(Need.CONNECTION, "-k --ask-pass", has_value=False),
    Option(Need.CONNECTION, "--connection-password-file --conn-pass-file", prompt="-k"),
    Option(Need.BECOME, "-b --become", has_value=False),
    Option(Need.BECOME, "--become-method"),
    Option(Need.BECOME, "--become-user"),
    Option(Need.BECOME, "-K --ask-become-pass", has_value=False),
    Option(Need.BECOME, "--become-password-file --become-pass-file", prompt="-K"),
    Option(Need.VAULT, "-J --ask-vault-password --ask-vault-pass", has_value=False),
    # -J cannot be combined with another password file.
    Option(Need.VAULT, "--vault-password-file --vault-pass-file", prompt="--vault-id prompt"),
    Option(Need.VAULT, "--vault-id", prompt="--vault-id {label}prompt"),
)
# The parser must know the other short options, because they can be joined with these, as in -vK.
OTHER_FLAGS = "vCD"
OTHER_VALUES = "efilMt"
# Standard input and the shell's <(...) end with the run. The source of a vault ID may have a label.
STREAM = re.compile(r"(?P<label>[^@]*@)?(-|/dev/stdin|/dev/fd/\d+|/proc/[^/]+/fd/\d+)")
# SSH arguments can contain a password in a variable, or in the command of another program than ssh.
MAY_HAVE_SECRET = re.compile(r"""sshpass|setenv|command(=|\s)(?![\s='"]*(\S*/)?ssh\s)""", re.IGNORECASE)


def of_this_run(needs: Need = Need.ALL) -> str:
    """Return the quoted options of this run that serve these `needs`, with a space before each."""
    is_ansible = bool(context.CLIARGS.get("args"))  # Another program that loads the plugins has other options.
    return repeated(sys.argv[1:], needs) if is_ansible else ""


def repeated(arguments: t.Sequence[str], needs: Need = Need.ALL) -> str:
    """Return those of a command's `arguments` that serve these `needs`, quoted and with a space before each."""
    try:
        typed = vars(_parser().parse_known_args(arguments)[0])
    except argparse.ArgumentError:  # A later Ansible may have more short options.
        return ""
    words = []
    for option in OPTIONS:
        if option.need in needs:
            words += [_printed(option, value) for value in typed[option.names] or ()]
    return "".join(f" {word}" for word in words if word)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(add_help=False, exit_on_error=False)
    for option in OPTIONS:
        if option.has_value:
            parser.add_argument(*option.names.split(), dest=option.names, action="append")
        else:
            parser.add_argument(*option.names.split(), dest=option.names, action="store_const", const=[""])
    for letter in OTHER_FLAGS:
        parser.add_argument(f"-{letter}", action="store_true")
    for letter in OTHER_VALUES:
        parser.add_argument(f"-{letter}")
    return parser


def _printed(option: Option, value: str) -> str:
    """Return an option with its quoted value, or an empty string if it cannot be repeated."""
    name = option.names.split()[0]
    if not option.has_value:
        return name
    if stream := STREAM.fullmatch(value):
        return option.prompt.format(label=shlex.quote(stream["label"]) if stream["label"] else "")
    if name.endswith("-args") and MAY_HAVE_SECRET.search(value):
        return ""
    separator = "=" if value.startswith("-") else " "  # Ansible would take the value for another option.
    return f"{name}{separator}{shlex.quote(value)}"
