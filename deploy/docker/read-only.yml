# For the script kvctl. Its container is removed after each command, with all files that it wrote.
# So a write outside of the caller's directory must fail: it could be a backup.
services:
  kvctl:
    read_only: true
    volumes: [{type: tmpfs, target: /var/lib/kvd, read_only: true}] # replaces the image's volume
