"""The actions of operators, machines and stores. Importing a module adds its actions."""

from life.actions import damage, disks, files, imports, machines, surroundings, topics, zones
from life.actions.turn import ACTIONS

__all__ = ["ACTIONS", "damage", "disks", "files", "imports", "machines", "surroundings", "topics", "zones"]
