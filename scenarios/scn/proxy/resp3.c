/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/resp3.h"

#include "mockd/base/reply.h"

#include <inttypes.h>

/* A single element of a reply: either a scalar value or an aggregate header. */
struct element {
    char type;         /* RESP3 type byte */
    char resp2;        /* equivalent RESP2 type byte; '_' for null and '#' for a boolean */
    struct bytes text; /* string contents, or the rest of the line after the type byte */
    int64_t count;     /* number of child elements that follow */
};

static char resp3_type_to_resp2(char type)
{
    static const char types[] = "~>%|=!,(", resp2_types[] = "****$$++";
    const char *at = type != '\0' ? strchr(types, type) : NULL;

    return at != NULL ? resp2_types[at - types] : type;
}

static bool parse_element(struct bytes *bytes, struct element *element)
{
    const char *end = bytes->size > 0 ? memmem(bytes->data + 1, bytes->size - 1, "\r\n", 2) : NULL;
    struct bytes rest;
    int64_t size = 0;

    if (end == NULL)
        return false;
    *element = (struct element){.type = bytes->data[0],
                                .resp2 = resp3_type_to_resp2(bytes->data[0]),
                                .text = {bytes->data + 1, (size_t)(end - bytes->data) - 1}};
    rest = bytes_skip_prefix(*bytes, element->text.size + 3);
    if (element->resp2 == '*' || element->resp2 == '$')
        bytes_to_integer(element->text, &size);
    if (element->resp2 == '$' && size >= 0) {
        if (rest.size < (size_t)size + 2)
            return false;
        element->text = (struct bytes){rest.data, (size_t)size};
        rest = bytes_skip_prefix(rest, (size_t)size + 2);
    } else if (element->resp2 == '$') {
        element->resp2 = '_';
    } else if (element->resp2 == '*') {
        size = size > INT32_MAX ? INT32_MAX : size; /* avoid overflow below */
        size *= element->type == '%' || element->type == '|' ? 2 : 1;
        element->count = size + (element->type == '|'); /* attributes precede the actual reply */
    }
    *bytes = rest;
    return true;
}

size_t resp3_scan_reply(struct resp3_reader *reader, struct bytes bytes)
{
    struct bytes rest = bytes_skip_prefix(bytes, reader->at);
    struct element element;
    size_t size;

    if (reader->at == 0)
        reader->missing = 1;
    for (; reader->missing > 0 && parse_element(&rest, &element); reader->missing--)
        reader->missing += element.count > 0 ? element.count : 0;
    reader->at = size = bytes.size - rest.size;
    if (reader->missing > 0)
        return 0;
    *reader = (struct resp3_reader){0};
    return size;
}

void resp3_convert(struct bytes reply, size_t max, struct buffer *resp2)
{
    struct element element;

    resp2->size = 0;
    while (parse_element(&reply, &element)) {
        if (element.resp2 == '$')
            reply_bulk(resp2,
                       (struct bytes){element.text.data, element.text.size < max ? element.text.size : max});
        else if (element.resp2 == '*')
            buffer_printf(resp2, "*%" PRId64 "\r\n", element.count);
        else if (element.resp2 == '_')
            reply_nil(resp2);
        else if (element.resp2 == '#')
            reply_integer(resp2, element.text.data[0] == 't');
        else
            buffer_printf(resp2, "%c%.*s\r\n", element.resp2, BYTES_ARG(element.text));
    }
}
