/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/resp3.h"

#include "mockd/base/reply.h"

#include <inttypes.h>

/* An element of a reply: a string, or the begin of an array. */
struct element {
    char type;         /* as version 3 writes it */
    char version2;     /* the type that says the same there; null and true have none */
    struct bytes text; /* the string, or the line behind the type */
    int64_t count;     /* of elements that follow */
};

static char version2_type(char type)
{
    static const char types[] = "~>%|=!,(", instead[] = "****$$++";
    const char *at = type != '\0' ? strchr(types, type) : NULL;

    return at != NULL ? instead[at - types] : type;
}

/* Takes the first element. Returns false if it is not complete. */
static bool take_element(struct bytes *bytes, struct element *element)
{
    const char *end = bytes->size > 0 ? memmem(bytes->data + 1, bytes->size - 1, "\r\n", 2) : NULL;
    struct bytes rest;
    int64_t size = 0;

    if (end == NULL)
        return false;
    *element = (struct element){.type = bytes->data[0],
                                .version2 = version2_type(bytes->data[0]),
                                .text = {bytes->data + 1, (size_t)(end - bytes->data) - 1}};
    rest = bytes_after(*bytes, element->text.size + 3);
    if (element->version2 == '*' || element->version2 == '$')
        bytes_to_integer(element->text, &size);
    if (element->version2 == '$' && size >= 0) {
        if (rest.size < (size_t)size + 2)
            return false;
        element->text = (struct bytes){rest.data, (size_t)size};
        rest = bytes_after(rest, (size_t)size + 2);
    } else if (element->version2 == '$') {
        element->version2 = '_';
    } else if (element->version2 == '*') {
        size = size > INT32_MAX ? INT32_MAX : size; /* no server sends more */
        size *= element->type == '%' || element->type == '|' ? 2 : 1;
        element->count = size + (element->type == '|'); /* attributes, then the reply that has them */
    }
    *bytes = rest;
    return true;
}

size_t resp3_read(struct resp3_reader *reader, struct bytes bytes)
{
    struct bytes rest = bytes_after(bytes, reader->at);
    struct element element;
    size_t size;

    if (reader->at == 0)
        reader->missing = 1;
    for (; reader->missing > 0 && take_element(&rest, &element); reader->missing--)
        reader->missing += element.count > 0 ? element.count : 0;
    reader->at = size = bytes.size - rest.size;
    if (reader->missing > 0)
        return 0;
    *reader = (struct resp3_reader){0};
    return size;
}

void resp3_convert(struct bytes reply, size_t max, struct buffer *version2)
{
    struct element element;

    version2->size = 0;
    while (take_element(&reply, &element)) {
        if (element.version2 == '$')
            reply_bulk(version2,
                       (struct bytes){element.text.data, element.text.size < max ? element.text.size : max});
        else if (element.version2 == '*')
            buffer_printf(version2, "*%" PRId64 "\r\n", element.count);
        else if (element.version2 == '_')
            reply_nil(version2);
        else if (element.version2 == '#')
            reply_integer(version2, element.text.data[0] == 't');
        else
            buffer_printf(version2, "%c%.*s\r\n", element.version2, BYTES_ARG(element.text));
    }
}
