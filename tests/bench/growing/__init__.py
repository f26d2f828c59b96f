"""The growth benchmark: the cost of each job at a usual size, and at ten times the age, the partitions and the producers."""
