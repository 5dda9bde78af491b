"""What every other package may use: time, logging, durations, text and the reading of credential files."""
