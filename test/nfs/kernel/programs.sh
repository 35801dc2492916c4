#!/usr/bin/bash
# Runs sed -i, cp -p, tar and git in the guest, and checks the results through a second mount of the same export.
# Usage: programs.sh MOUNT OTHER_MOUNT
set -eE
trap 'echo "programs.sh, line $LINENO: $BASH_COMMAND"' ERR
is() { [ "$1" = "$2" ] || { echo "'$1' is not '$2'"; return 1; }; }

# On overlayfs, the first write copies this file and its directory from the lower layer.
if [ -w "$1/image/file" ]; then
  cd "$1/image"
  { echo one; sync; echo two; } >>file
  is "$(cat file "$2/image/file" | xargs)" "old one two old one two"
fi

mkdir -p "$1/work-$UID/tree"
cd "$1/work-$UID/tree"
other=$2/work-$UID

echo one >text
echo two >>text
sed -i s/one/1/ text
is "$(<"$other/tree/text")" $'1\ntwo'

touch -d @981173106 text
chmod 440 text
cp -p text copy
is "$(stat -c '%a %Y %u %s' "$other/tree/copy")" "440 981173106 $UID 6"

ln -s text soft
ln text hard
tar -cf ../archive.tar .
mkdir ../unpacked
tar -xpf ../archive.tar -C ../unpacked
tar -df ../archive.tar -C "$other/unpacked"

git() { command git -c user.name=a -c user.email=a@example.org -c maintenance.auto=false "$@"; }
git init -q -b main --template= .
git add .
git commit -qm first
ln -sf copy soft
git commit -qam second
git checkout -q HEAD~
is "$(git status --porcelain)$(readlink soft)" text
git -C "$other/tree" fsck --strict

cd /
rm -rf "$1/work-$UID"
