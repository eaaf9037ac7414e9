using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Ends the watches and waits that require a leader when their member or client has reached none for the request timeout.</summary>
/// <remarks>
/// All of them share one linearizable read a second. A member's own status would not do: it can name a leader that it cannot send to, or whose
/// entries it cannot apply.
/// </remarks>
/// <param name="timeout">The store's clock and request timeout.</param>
/// <param name="read">Reads a single key linearizably.</param>
internal sealed class LeaderLossMonitor(CallTimeout timeout, Func<KeyRange, RangeOptions, ValueTask<RangeResult>> read)
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    private readonly Lock _lock = new();
    private readonly LinkedList<Requirement> _requirements = [];
    private bool _isProbing;

    public TimeSpan RequestTimeout => timeout.Duration;

    /// <summary>Yields the items of a sequence, and fails with <see cref="RaftKvError.NoLeader"/> if the leader is lost.</summary>
    /// <param name="items">The sequence.</param>
    /// <param name="keys">Keys that the caller has permission to read.</param>
    /// <param name="cancellationToken">Cancels the sequence.</param>
    public async IAsyncEnumerable<T> GuardAsync<T>(
        IAsyncEnumerable<T> items, KeyRange keys, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using Requirement requirement = new(this, keys, cancellationToken);
        IAsyncEnumerator<T> enumerator = items.GetAsyncEnumerator(requirement.Token);
        await using (enumerator.ConfigureAwait(false))
        {
            while (await requirement.ExplainCancellationAsync(enumerator.MoveNextAsync()).ConfigureAwait(false))
                yield return enumerator.Current;
        }
    }

    /// <summary>Runs a wait, and fails with <see cref="RaftKvError.NoLeader"/> if the leader is lost first.</summary>
    /// <param name="wait">The wait.</param>
    /// <param name="keys">Keys that the caller has permission to read.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<T> GuardAsync<T>(Func<CancellationToken, Task<T>> wait, KeyRange keys, CancellationToken cancellationToken)
    {
        using Requirement requirement = new(this, keys, cancellationToken);
        return await requirement.ExplainCancellationAsync(new ValueTask<T>(wait(requirement.Token))).ConfigureAwait(false);
    }

    private LinkedListNode<Requirement> Add(Requirement requirement)
    {
        LinkedListNode<Requirement> node;
        using (Uninterruptible.Enter(_lock))
        {
            node = _requirements.AddLast(requirement);
            if (_isProbing)
                return node;
            _isProbing = true;
        }
        _ = ProbeWhileRequiredAsync();
        return node;
    }

    private void Remove(LinkedListNode<Requirement> node)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (node.List is not null)
                _requirements.Remove(node);
        }
    }

    private async Task ProbeWhileRequiredAsync()
    {
        AmbientContext.Clear();
        TraceSuppressor.Suppress();
        TimeProvider clock = timeout.TimeProvider;
        for (long confirmedAt = clock.GetTimestamp(); ;)
        {
            await InPlaceTask.Delay(ProbeInterval, clock).InPlace();
            KeyRange? key;
            using (Uninterruptible.Enter(_lock))
            {
                key = _requirements.First?.Value.Key;
                _isProbing = key is not null;
            }
            if (key is null)
                return;
            if (await FindOutageAsync(key).InPlace() is not { } outage)
                confirmedAt = clock.GetTimestamp();
            else if (clock.GetElapsedTime(confirmedAt) >= timeout.Duration)
                EndAll(outage);
        }
    }

    // Any other failure, such as that of a closed store, also reaches each watch, which reports it.
    private async ValueTask<Exception?> FindOutageAsync(KeyRange key)
    {
        try
        {
            await read(key, CountOnly).InPlace();
            return null;
        }
        catch (Exception failure)
        {
            return TransientFailureClassifier.IsOutage(failure) ? failure : null;
        }
    }

    private void EndAll(Exception outage)
    {
        Requirement[] requirements;
        using (Uninterruptible.Enter(_lock))
        {
            requirements = [.. _requirements];
            _requirements.Clear();
        }
        using (timeout.TimeProvider.MarkAsLibraryThread())
        {
            foreach (Requirement requirement in requirements)
                requirement.End(outage);
        }
    }

    private sealed class Requirement : IDisposable
    {
        [SuppressMessage("Usage", "CA2213", Justification = "Without a timer it holds nothing, and the monitor may be about to cancel it.")]
        private readonly CancellationTokenSource _source = new();

        private readonly LeaderLossMonitor _monitor;
        private readonly CancellationToken _callerToken;
        private readonly CancellationTokenRegistration _callerRegistration;
        private readonly LinkedListNode<Requirement> _node;
        private volatile Exception? _outage;

        public Requirement(LeaderLossMonitor monitor, KeyRange keys, CancellationToken callerToken)
        {
            _monitor = monitor;
            _callerToken = callerToken;
            Key = keys.FirstPossibleKey();
            _callerRegistration = callerToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
            _node = monitor.Add(this);
        }

        public KeyRange Key { get; }

        /// <summary>Canceled by the caller, or when the leader is lost.</summary>
        public CancellationToken Token => _source.Token;

        public void End(Exception outage)
        {
            _outage = outage;
            _source.Cancel();
        }

        public async ValueTask<T> ExplainCancellationAsync<T>(ValueTask<T> wait)
        {
            try
            {
                return await wait.ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_source.IsCancellationRequested)
            {
                _callerToken.ThrowIfCancellationRequested();
                throw new RaftKvException(
                    $"No leader was reached within RequestTimeout, so changes may be missing. Retry, or use another member. {_outage!.Message}",
                    WriteOutcome.NotApplied, inner: _outage) { Error = RaftKvError.NoLeader };
            }
        }

        public void Dispose()
        {
            _callerRegistration.Unregister();
            _monitor.Remove(_node);
        }
    }
}
