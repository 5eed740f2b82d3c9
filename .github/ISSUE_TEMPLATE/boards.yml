name: Report from real boards
description: Tell us what worked or failed on your Raspberry Pis.
body:
  - type: markdown
    attributes:
      value: >-
        This issue is public. The two files below contain addresses and names from your network, so read them first.
        Never attach `bramble.toml`, which may have your join key and Wi-Fi password. Report security flaws on the Security tab.
  - type: textarea
    id: events
    attributes:
      label: What happened?
      description: What you did, what you expected, and what you saw. "Everything worked" is a useful report too.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `bramble --version`, or the name of the image file if no board starts.
    validations:
      required: true
  - type: textarea
    id: hardware
    attributes:
      label: Boards
      description: Each board's model, memory, card or disk, power supply and network.
      placeholder: Pi 4 with 4 GB, SD card of 64 GB, official power supply, Ethernet
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: The doctor's report
      description: >-
        Run `bramble doctor` on a board. Fetch its report with `scp root@BOARD.local:bramble-doctor.txt .`, and drop the file here.
        Skip this if you can't reach any board.
  - type: textarea
    id: status
    attributes:
      label: status.txt
      description: >-
        Paste `/boot/firmware/status.txt` of the board concerned. If the board never appears, leave it on for five minutes,
        then switch it off and put its card into a computer. The file is on the drive BRAMBLE.
      render: text
