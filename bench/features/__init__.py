"""Times each feature through each interface that offers it. Run it as ./run bench features.

bench/README.md has the method. Read next: workloads.py (the table), jobs.py (what a workload is made of), runner.py.
"""
