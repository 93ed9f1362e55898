# The suite "chart" lints and renders each file of this folder. The suite "kubernetes" installs all but cloud-values.yaml.
{}
