# Writes the C file OUT, which defines ARRAY as the contents of the file IN, and SIZE as its size. HEADER declares both.
cmake_path(GET OUT PARENT_PATH out_dir)
cmake_path(RELATIVE_PATH IN BASE_DIRECTORY ${out_dir} OUTPUT_VARIABLE path)
file(SHA256 ${IN} hash) # ccache may not notice that an embedded file has changed
file(WRITE ${OUT} "#include \"${HEADER}\"

/* SHA-256: ${hash} */
const unsigned char ${ARRAY}[] = {
#embed \"${path}\"
};
const size_t ${SIZE} = sizeof(${ARRAY});
")
