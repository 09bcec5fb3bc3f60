"""cache: Salt loads its cache modules from the directory with this name.

SPDX-License-Identifier: MPL-2.0
"""
