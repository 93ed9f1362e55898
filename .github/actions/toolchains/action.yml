name: Toolchains of the suites
description: Installs Java, Maven, Python, Node.js, GCC and micromamba, in the versions that .ci/install requires.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: "26"
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - name: Maven
      shell: bash
      run: |
        cd "$RUNNER_TEMP"
        mvn -q -B dependency:unpack -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
        echo "$RUNNER_TEMP/apache-maven-3.10.3/bin" >>"$GITHUB_PATH"
    - name: GCC
      shell: bash
      run: |
        sudo add-apt-repository -y ppa:ubuntu-toolchain-r/test
        sudo apt-get install -qy --no-install-recommends gcc-16
        sudo ln -s /usr/bin/gcc-16 /usr/local/bin/gcc
