# Writes the C file OUT, which defines the contents of the file IN as real_library.
file(READ ${IN} bytes HEX)
string(REGEX REPLACE "(................................)" "\\1\n" bytes "${bytes}")
string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
file(WRITE ${OUT} "#include \"mockd/real/host/processes.h\"

const unsigned char real_library[] = {
${bytes}};
const size_t real_library_size = sizeof(real_library);
")
