"""Keeps Ansible on the test nodes: a task for any other machine fails before it connects.

This is a vars plugin because Ansible loads those for playbooks and ad hoc commands alike, without being asked. No
plugin type can veto a connection, so it wraps the method that gives each connection its final address.
"""

from __future__ import annotations

import configparser
import os
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.errors import AnsibleError
from ansible.executor.task_executor import TaskExecutor
from ansible.plugins.loader import vars_loader
from ansible.plugins.vars import BaseVarsPlugin

DIRECTORY = Path(__file__).parent
NODES = (DIRECTORY / "nodes.txt").read_text().split()
LOCALHOST = {"localhost", "127.0.0.1", "::1"}


class VarsModule(BaseVarsPlugin):
    is_stateless = True

    def get_vars(self, loader: object, path: str, entities: object, cache: bool = True) -> dict[str, object]:
        return {}


def asks_for_localhost(executor: TaskExecutor) -> bool:
    """Whether the playbook means this machine, and not a cluster node that a variable has redirected here."""
    task = executor._task
    if task.delegate_to in LOCALHOST or task.vars.get("ansible_connection") == "local":
        return True
    is_named_by_play = executor._host.implicit or "localhost" in task._parent._play.hosts
    return not task.delegate_to and executor._host.name in LOCALHOST and is_named_by_play


def read_address(executor: TaskExecutor) -> str:
    for option in ("host", "remote_addr"):
        try:
            address = executor._connection.get_option(option)
        except KeyError:
            continue
        if address and address != "inventory_hostname":
            return str(address)
    return str(executor._play_context.remote_addr)


def find_foreign_target(executor: TaskExecutor) -> str | None:
    host = executor._task.delegate_to or executor._host.name
    transport = executor._connection.transport
    if transport == "local":
        return None if asks_for_localhost(executor) else f"{host} (connection: local)"

    address = read_address(executor)
    return None if address in NODES else f"{host} (connection: {transport}, address: {address})"


def guard_connections() -> None:
    if not hasattr(TaskExecutor, "_set_connection_options"):
        # Ansible would turn an ordinary exception into a warning, and continue without the guard.
        raise SystemExit("joinder cannot keep this version of Ansible on the test nodes; please report this")
    set_options = TaskExecutor._set_connection_options

    def set_options_and_check(executor: TaskExecutor, *args: Any, **kwargs: Any) -> Any:
        result = set_options(executor, *args, **kwargs)
        target = find_foreign_target(executor)
        if target is not None:
            with (DIRECTORY / "refused.txt").open("a") as refused:
                print(target, file=refused)
            raise AnsibleError(f"joinder refuses to run this task outside the test nodes: {target}")
        return result

    TaskExecutor._set_connection_options = set_options_and_check


def load_displaced_plugins() -> None:
    """ANSIBLE_VARS_PLUGINS, which names this file's directory, hides those of ansible.cfg and the default ones."""
    config_file = Path(constants.CONFIG_FILE or os.devnull)
    config = configparser.ConfigParser(inline_comment_prefixes=";", interpolation=None)
    config.read(config_file, encoding="utf-8")
    default = f"{constants.ANSIBLE_HOME}/plugins/vars:/usr/share/ansible/plugins/vars"

    for entry in config.get("defaults", "vars_plugins", fallback=default).split(os.pathsep):
        directory = config_file.parent / os.path.expandvars(os.path.expanduser(entry))
        vars_loader.add_directory(str(directory))
        for plugin in directory.glob("[!_]*.py"):
            vars_loader.get(plugin.stem, class_only=True)


guard_connections()
(DIRECTORY / "loaded.txt").touch()
if os.environ.get("ANSIBLE_VARS_PLUGINS") == str(DIRECTORY):
    load_displaced_plugins()
