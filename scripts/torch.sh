#!/usr/bin/env bash
# Installs Python with PyTorch in a folder, unless it is there. conda-forge's build is 200 MB, while PyPI's brings gigabytes of
# CUDA libraries.
set -euo pipefail

FOLDER=$(realpath -m "$1")
# The latest on conda-forge.
VERSION=2.14

test ! -e "$FOLDER/installed-$VERSION" || exit 0
rm -rf "$FOLDER"
if command -v micromamba >/dev/null; then
	micromamba create --quiet --yes --no-pyc --prefix "$FOLDER" -c conda-forge \
		python=3.11 "pytorch-cpu=$VERSION" 'libblas=*=*openblas' pip pytest
else
	echo "Installing PyTorch with pip: several gigabytes. With micromamba on the PATH, it is 200 MB."
	"${PYTHON:-python3}" -m venv "$FOLDER"
	"$FOLDER/bin/pip" install --quiet "torch==$VERSION.*" numpy pytest
fi
touch "$FOLDER/installed-$VERSION"
