/* Builds the result of an update or projection, in one pass over its sorted targets. Each list or
 * map on a path is copied once; all else is shared. Every read is of the old item, so the order of
 * the actions does not matter. */
#include "server/api/dynamodb/documents/program.h"

static const struct kv_dynamo_value empty_item = {.type = KV_DYNAMO_M};

/* A list or map that is being copied. */
struct level {
    const struct kv_dynamo_value *old;
    struct kv_dynamo_value *elements;
    uint32_t count;
    uint32_t n_passed; /* of the old elements */
};

struct editor {
    struct kv_dynamo_work *work;
    const struct kv_dynamo_target *end;
    bool keeps_rest; /* the elements that no path names */
    struct level levels[KV_DYNAMO_DEPTH_MAX];
    size_t depth; /* of the innermost open level; the item has 0 */
};

/* Opens the level at the editor's depth. `first` is the first target within it. */
static bool open_level(struct editor *editor,
                       const struct kv_dynamo_value *old,
                       const struct kv_dynamo_target *first)
{
    struct level *level = &editor->levels[editor->depth];
    size_t capacity = 1 + (editor->keeps_rest ? old->count : 0);

    for (const struct kv_dynamo_target *next = first + 1;
         next < editor->end && next->n_shared >= editor->depth;
         next++) {
        capacity++;
        kv_fiber_step();
    }
    if (!editor->keeps_rest && capacity > old->count) {
        capacity = old->count;
    }
    *level = (struct level){.old = old,
                            .elements = kv_dynamo_alloc(editor->work, capacity, sizeof *old)};
    return level->elements;
}

/* Keeps the old elements before a step, and drops the one at it. NULL is after all elements. */
static void pass_to(struct editor *editor, const struct kv_dynamo_step *step)
{
    struct level *level = &editor->levels[editor->depth];

    for (int order = -1; editor->keeps_rest && order < 0 && level->n_passed < level->old->count;) {
        const struct kv_dynamo_value *element = &level->old->elements[level->n_passed];

        if (step && step->name.size > 0) {
            order = kv_slice_compare(element->name, step->name);
        } else if (step && level->n_passed == step->index) {
            order = 0;
        }
        if (order < 0) {
            level->elements[level->count++] = *element;
        }
        level->n_passed += order <= 0;
        kv_dynamo_step_over(element->name.size);
    }
}

static void append(struct editor *editor, struct kv_slice name, struct kv_dynamo_value value)
{
    struct level *level = &editor->levels[editor->depth];

    value.name = name;
    level->elements[level->count++] = value;
}

static struct kv_dynamo_value complete_level(struct editor *editor)
{
    const struct level *level = &editor->levels[editor->depth];

    pass_to(editor, NULL);
    return (struct kv_dynamo_value){.type = level->old->type,
                                    .name = level->old->name,
                                    .elements = level->elements,
                                    .count = level->count};
}

static void ascend(struct editor *editor, size_t depth)
{
    while (editor->depth > depth) {
        const struct kv_dynamo_value value = complete_level(editor);

        editor->depth--;
        append(editor, value.name, value);
    }
}

/* Gives a target its value; NULL removes it. All open levels are on the target's path. */
static bool place(struct editor *editor,
                  const struct kv_dynamo_target *target,
                  const struct kv_dynamo_value *value)
{
    const struct kv_dynamo_step *step = &target->path.steps[editor->depth];

    for (; editor->depth + 1 < target->path.count; step++) {
        const struct kv_dynamo_value *child =
            kv_dynamo_child(editor->levels[editor->depth].old, step);

        if (!child || child->type != (step[1].name.size > 0 ? KV_DYNAMO_M : KV_DYNAMO_L)) {
            return kv_dynamo_refuse_exactly(
                editor->work,
                "The document path provided in the update expression is invalid for update");
        }
        pass_to(editor, step);
        editor->depth++;
        if (!open_level(editor, child, target)) {
            return false;
        }
    }
    pass_to(editor, step);
    if (value) {
        append(editor, step->name, *value);
    }
    return kv_dynamo_ok(editor->work);
}

static bool begin(struct editor *editor,
                  const struct kv_dynamo_program *program,
                  const struct kv_dynamo_value *item)
{
    editor->end = program->targets + program->n_targets;
    return open_level(editor, item ? item : &empty_item, program->targets);
}

static const struct kv_dynamo_value *finish(struct editor *editor)
{
    ascend(editor, 0);
    return kv_dynamo_value_new(editor->work, complete_level(editor));
}

/* Checks the depth of a new value, and takes its size from the room that is left. Shared values
 * cost no memory, so without this a short update could describe an item of gigabytes. */
static bool check_fit(struct kv_dynamo_work *work,
                      struct kv_dynamo_path path,
                      const struct kv_dynamo_value *value,
                      uint64_t *room_bytes)
{
    const struct kv_dynamo_extent extent = kv_dynamo_measure(value, *room_bytes);
    const uint64_t bytes = path.steps[path.count - 1].name.size + extent.bytes;

    if (bytes > *room_bytes || path.count + extent.depth > KV_DYNAMO_DEPTH_MAX) {
        return kv_dynamo_refuse_exactly(
            work, bytes > *room_bytes ? KV_DYNAMO_UPDATE_TOO_LARGE : KV_DYNAMO_UPDATE_TOO_DEEP);
    }
    *room_bytes -= bytes;
    return true;
}

const struct kv_dynamo_value *kv_dynamo_update(struct kv_dynamo_work *work,
                                               const struct kv_dynamo_program *update,
                                               const struct kv_dynamo_value *item)
{
    struct editor editor = {.work = work, .keeps_rest = true};
    uint64_t room_bytes = KV_DYNAMO_ITEM_BYTES_MAX;
    const struct kv_dynamo_value **stack;

    if (!update) {
        return item;
    }
    stack = kv_dynamo_alloc(work, update->height_max, sizeof *stack);
    if (!stack || !begin(&editor, update, item)) {
        return NULL;
    }
    for (const struct kv_dynamo_target *target = update->targets; target < editor.end; target++) {
        const struct kv_dynamo_instruction *action = &update->code[target->action];
        const struct kv_dynamo_value *value = kv_dynamo_evaluate(work, action, item, stack);

        if (!value && action->op == KV_DYNAMO_OP_SET) {
            kv_dynamo_refuse_exactly(
                work,
                "The provided expression refers to an attribute that does not exist in the item");
        }
        ascend(&editor, target->n_shared);
        if (!place(&editor, target, value) ||
            (value && !check_fit(work, target->path, value, &room_bytes))) {
            return NULL;
        }
    }
    return finish(&editor);
}

bool kv_dynamo_update_creates(const struct kv_dynamo_program *update)
{
    bool creates = !update;

    for (size_t i = 0; !creates && i < update->n_targets; i++) {
        const enum kv_dynamo_op op = update->code[update->targets[i].action].op;

        creates = op != KV_DYNAMO_OP_REMOVE && op != KV_DYNAMO_OP_DELETE;
    }
    return creates;
}

bool kv_dynamo_update_copies(const struct kv_dynamo_program *update, struct kv_slice name)
{
    for (size_t i = 0; update && i < update->n_targets; i++) {
        const struct kv_dynamo_instruction *action = &update->code[update->targets[i].action];

        if (action->op == KV_DYNAMO_OP_SET &&
            kv_slice_equal(*kv_dynamo_path_root(update, i), name)) {
            return action[-1].op == KV_DYNAMO_OP_PATH;
        }
    }
    return false;
}

static const struct kv_dynamo_value *keep_targets(struct kv_dynamo_work *work,
                                                  const struct kv_dynamo_program *program,
                                                  const struct kv_dynamo_value *item)
{
    struct editor editor = {.work = work};

    if (!begin(&editor, program, item)) {
        return NULL;
    }
    for (const struct kv_dynamo_target *target = program->targets; item && target < editor.end;
         target++) {
        const struct kv_dynamo_value *value = kv_dynamo_resolve(work, item, target->path);

        ascend(&editor, target->n_shared);
        if (!kv_dynamo_ok(work) || (value && !place(&editor, target, value))) {
            return NULL;
        }
    }
    return finish(&editor);
}

static const struct kv_dynamo_value *keep_columns(struct kv_dynamo_work *work,
                                                  const struct kv_dynamo_program *program,
                                                  const struct kv_dynamo_value *item)
{
    struct kv_dynamo_value *elements = kv_dynamo_alloc(work, program->n_targets, sizeof *elements);
    struct kv_dynamo_value row = {.type = KV_DYNAMO_M, .elements = elements};

    for (size_t i = 0; elements && i < program->n_targets; i++) {
        const struct kv_dynamo_value *value =
            kv_dynamo_resolve(work, item, program->columns[i].path);

        if (value) {
            elements[row.count] = *value;
            elements[row.count++].name = program->columns[i].name;
        }
    }
    return kv_dynamo_value_new(work, row);
}

const struct kv_dynamo_value *kv_dynamo_project(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_program *projection,
                                                const struct kv_dynamo_value *item)
{
    if (!projection) {
        return item;
    }
    return (projection->columns ? keep_columns : keep_targets)(work, projection, item);
}

/* Amazon applies the same paths to both items, also where a removal has moved a list's elements. */
const struct kv_dynamo_value *kv_dynamo_updated(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_program *update,
                                                const struct kv_dynamo_value *item)
{
    return update ? keep_targets(work, update, item) : &empty_item;
}
