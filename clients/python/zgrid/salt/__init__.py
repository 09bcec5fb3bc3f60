"""salt: the package in which Salt's loader looks for modules, because the entry point `salt.loader` names it.

SPDX-License-Identifier: MPL-2.0
"""
