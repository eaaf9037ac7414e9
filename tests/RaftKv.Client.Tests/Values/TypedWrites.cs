using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Values;

/// <summary>Every call that writes a typed value.</summary>
internal static class TypedWrites
{
    public const int ToKeys = 4;

    /// <summary>The first <see cref="ToKeys"/> calls write the key <paramref name="name"/>, and the others add to the queue of that name.</summary>
    public static Func<Task>[] Of<T>(IKeyValueStore store, string name, T value, JsonTypeInfo<T> type) =>
    [
        async () => await store.PutAsync(name, value, type),
        async () => await store.TransactAsync(Transaction.Always(Operation.Put(name, value, type))),
        async () => await store.TransactAsync(async keys =>
        {
            await keys.GetAsync(name, type);
            keys.Put(name, value, type);
        }),
        async () => await store.UpdateAsync(name, type, _ => value),
        async () => await store.Queues.EnqueueAsync(name, value, type),
        async () => await store.Queues.ScheduleAsync(name, value, type),
        async () => await store.TransactAsync(async keys => await store.Queues.EnqueueAsync(keys, name, value, type)),
        async () => await store.TransactAsync(async keys => await store.Queues.ScheduleAsync(keys, name, value, type)),
        async () => await store.TransactAsync(Transaction.Always(await store.Queues.PrepareEnqueueAsync(name, value, type))),
        async () => await store.TransactAsync(Transaction.Always((await store.Queues.PrepareScheduleAsync(name, value, type)).Operation)),
    ];
}
