using System.Globalization;
using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Atomic counters. A counter is stored as decimal text under its name. If that key expires, an addition keeps its expiry.</summary>
/// <remarks>Concurrent additions from one process are combined into one write.</remarks>
public sealed class Counters
{
    private readonly IKeyValueStore _store;
    private readonly Lock _lock = new();

    // For each counter with a write in flight, the sum of the additions for the next write.
    private readonly Dictionary<string, Sum> _next = [];

    internal Counters(IKeyValueStore store) => _store = store;

    /// <summary>Atomically adds to a counter. A new counter starts at 0.</summary>
    /// <param name="name">The counter's name, which is its key.</param>
    /// <param name="amount">The amount to add. It may be negative.</param>
    /// <param name="cancellationToken">Cancels the wait. The amount may still be added.</param>
    /// <returns>The counter's value after this addition. Callers that each add 1 receive unique values.</returns>
    /// <exception cref="OverflowException">The result would overflow. Nothing was added.</exception>
    /// <exception cref="FormatException">The key holds a value that is not a number. The value is unchanged.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the amount was added.</exception>
    public async ValueTask<long> AddAsync(string name, long amount = 1, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        cancellationToken.ThrowIfCancellationRequested();
        Sum sum;
        long own;
        bool isFirst;
        lock (_lock)
        {
            isFirst = !_next.TryGetValue(name, out Sum? gathered);
            sum = gathered ?? new Sum();
            own = sum.Amount = checked(sum.Amount + amount);
            sum.IsWanted = true;
            _next[name] = sum;
        }
        if (isFirst)
            _ = WriteAsync(name);
        return await sum.Before.Task.WaitAsync(cancellationToken).InPlace() + own;
    }

    /// <summary>Reads a counter. Returns 0 if the counter does not exist.</summary>
    /// <exception cref="FormatException">The key holds a value that is not a number.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<long> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return Read(await _store.GetAsync(KeyRange.Bytes(name), cancellationToken: cancellationToken).InPlace());
    }

    private static long Read(KeyValue? pair) => pair is null ? 0
        : long.TryParse(pair.ValueText, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) ? number
        : throw new FormatException($"The value of the key '{pair.KeyText}' is not a number, so it cannot be a counter.");

    // One loop runs per counter, until no additions are pending.
    private async Task WriteAsync(string name)
    {
        while (true)
        {
            Sum sum;
            lock (_lock)
            {
                sum = _next[name];
                if (!sum.IsWanted)
                {
                    _next.Remove(name);
                    return;
                }
                _next[name] = new Sum();
            }
            try
            {
                long before = await AddOnceAsync(KeyRange.Single(name), sum.Amount).InPlace();
                InlineCompletion.Complete(_store, () => sum.Before.SetResult(before));
            }
            catch (Exception failed)
            {
                InlineCompletion.Complete(_store, () => sum.Before.SetException(failed));
            }
        }
    }

    // Returns the previous value.
    private async ValueTask<long> AddOnceAsync(KeyRange key, long amount)
    {
        KeyValue? known = await _store.GetAsync(key.Start, new ReadOptions { Serializable = true }).InPlace();
        while (true)
        {
            long before = Read(known);
            byte[] after = Encoding.UTF8.GetBytes(checked(before + amount).ToString(CultureInfo.InvariantCulture));
            TransactionResult? added = await _store.TryCommitAsync(
                Transaction.When(Compare.ModRevision(key).Equal(known?.ModRevision ?? 0))
                    .Then(Operation.Put(key.Start, after, PutOptions.KeepingLease(known?.Lease)))
                    .Else(Operation.Range(key))).InPlace();
            if (added is null or { Succeeded: true })
                return before;
            known = ((RangeResult)added.Results[0]).Items is [var present] ? present : null;
        }
    }

    private sealed class Sum
    {
        public long Amount { get; set; }

        public bool IsWanted { get; set; }

        /// <summary>The counter's value before the sum was added. Continuations run inline.</summary>
        public TaskCompletionSource<long> Before { get; } = new();
    }
}
