/* What libyaml says of a file, in the words of the file's author. Knows texts only, not libyaml. */
#ifndef KV_COMMON_YAML_PROBLEM_H
#define KV_COMMON_YAML_PROBLEM_H

#include "common/bytes.h"

/* `problem` (NULL: none) and the lines, counted from 0, as the parser has them: of the problem, and
 * of what it belongs to. *ret_line, counted from 1, is the one to mend. */
const char *kv_yaml_problem(struct kv_slice text,
                            const char *problem,
                            size_t problem_line,
                            size_t context_line,
                            size_t *ret_line);

#endif
