"""The actions of operators, machines and stores. Importing a module adds its actions."""

from life.actions import damage, declared, disks, files, imports, machines, standby, surroundings, tables, topics, zones
from life.actions.turn import ACTIONS

__all__ = [
    "ACTIONS",
    "damage",
    "declared",
    "disks",
    "files",
    "imports",
    "machines",
    "standby",
    "surroundings",
    "tables",
    "topics",
    "zones",
]
