using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>
/// Writes the commands of one replica to the store in the order of their calls. One write is under way at a time, and takes all that came in during
/// the last one. The store applies a write once, however often it sends it.
/// </summary>
internal sealed class CommandSender<TState>(ObjectHost host, ObjectKeys keys)
{
    private const int EntryBytesUsual = 128 * 1024;
    private const int LengthBytesMax = 4;

    // Beyond these, calls are refused as busy.
    private const int CallsMax = 65_536;
    private const long BytesMax = 32 * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<ObjectCall<TState>> _queued = new();
    private readonly SortedDictionary<long, Sent> _sent = [];
    private long _lastId = host.Node.DrawNumber();
    private int _calls;
    private long _bytes;
    private bool _isSending;
    private bool _isStarted;
    private RaftKvException? _refusal;

    /// <summary>Takes a call; it ends at once if it is refused.</summary>
    public void Add(ObjectCall<TState> call)
    {
        call.Since = host.Node.Time.GetTimestamp();
        RaftKvException? refusal;
        lock (_lock)
        {
            refusal = _refusal ?? (_calls < CallsMax && _bytes < BytesMax ? null : Busy());
            if (refusal is null)
            {
                _queued.Enqueue(call);
                Count(call, 1);
            }
        }
        if (refusal is null)
            Send();
        else
            call.End(Copy(refusal, WriteOutcome.NotApplied));
    }

    /// <summary>The replica follows the store from now on, so it will meet what is sent.</summary>
    public void Start()
    {
        lock (_lock)
            (_isStarted, _refusal) = (true, null);
        Send();
    }

    /// <summary>The calls of an entry, for the replica to complete; null if it is another's, or they were given up.</summary>
    public List<ObjectCall<TState>>? Take(long id)
    {
        lock (_lock)
        {
            if (!_sent.Remove(id, out Sent? sent))
                return null;
            foreach (ObjectCall<TState> call in sent.Calls)
                Count(call, -1);
            return sent.Calls;
        }
    }

    /// <summary>Ends the calls that have waited for too long. A write under way has a deadline of its own.</summary>
    /// <param name="reason">Makes the reason for those that were not sent.</param>
    public void Expire(Func<RaftKvException> reason)
    {
        List<ObjectCall<TState>> unsent = [];
        long[] unapplied;
        lock (_lock)
        {
            while (_queued.TryPeek(out ObjectCall<TState>? call) && IsLate(call.Since))
                unsent.Add(Count(_queued.Dequeue(), -1));
            unapplied = [.. _sent.Where(sent => sent.Value.WrittenAt is { } at && IsLate(at)).Select(static sent => sent.Key)];
        }
        unsent.ForEach(call => call.End(reason()));
        foreach (long id in unapplied)
        {
            string message = $"The command is stored and counts, but this replica of '{keys.Name}' is too far behind to tell its result.";
            Fail(id, new RaftKvException(message, WriteOutcome.Applied) { Error = RaftKvError.Timeout });
        }
    }

    /// <summary>Ends all calls, and refuses others until the next <see cref="Start"/>.</summary>
    public void Stop(RaftKvException reason)
    {
        List<ObjectCall<TState>> unsent = [];
        (long Id, WriteOutcome Outcome)[] sent;
        lock (_lock)
        {
            _refusal = reason;
            while (_queued.TryDequeue(out ObjectCall<TState>? call))
                unsent.Add(Count(call, -1));
            sent = [.. _sent.Select(static one => (one.Key, one.Value.WrittenAt is null ? WriteOutcome.Unknown : WriteOutcome.Applied))];
        }
        unsent.ForEach(call => call.End(Copy(reason, WriteOutcome.NotApplied)));
        foreach ((long id, WriteOutcome outcome) in sent)
            Fail(id, Copy(reason, outcome));
    }

    /// <summary>An exception for one caller, to which throwing adds his stack.</summary>
    public static RaftKvException Copy(RaftKvException reason, WriteOutcome outcome) =>
        new(reason.Message, outcome, reason.LeaderHint, reason.InnerException) { Error = reason.Error };

    private void Send()
    {
        lock (_lock)
        {
            if (_isSending || !_isStarted)
                return;
            _isSending = true;
        }
        _ = SendAsync();
    }

    private async Task SendAsync()
    {
        while (TakeNext() is { } sent)
        {
            try
            {
                byte[] key = keys.Entry(host.Signal.Revision, sent.Id);
                ObjectEntry entry = sent.Calls[0].Command is null
                    ? new ObjectEntry { Commands = [], Follows = sent.Calls[0].Revision }
                    : new ObjectEntry { Commands = sent.Calls.ConvertAll(static call => (ReadOnlyMemory<byte>)call.Command) };
                Transaction append = Transaction.When(Compare.Version(KeyRange.Single(key)).Equal(0))
                    .Then(Operation.Put(key, entry.Write(key, !host.KeepsOldValues)), Operation.Put(keys.Counter.Start, default));
                await host.Proposer.RunAsync<TransactionResult>(Operation.Nested(append), default).InPlace();
                lock (_lock)
                    sent.WrittenAt = host.Node.Time.GetTimestamp();
            }
            catch (RaftKvException odd) when (odd.Error is RaftKvError.Unspecified or RaftKvError.LeaseNotFound or RaftKvError.KeyNotFound)
            {
                // No sound member refuses such a write so. The others may have applied it.
                Fail(sent.Id, Copy(odd, WriteOutcome.Unknown));
            }
            catch (Exception failure)
            {
                Fail(sent.Id, failure);
            }
        }
    }

    // Commands, or one checkpoint. Null when there is nothing, and then nobody is sending.
    private Sent? TakeNext()
    {
        lock (_lock)
        {
            List<ObjectCall<TState>> calls = [];
            long room = Math.Min(EntryBytesUsual, host.PayloadBytesMax);
            while (_queued.TryPeek(out ObjectCall<TState>? call))
            {
                if (call.IsOver)
                {
                    Count(_queued.Dequeue(), -1);
                    continue;
                }
                room -= call.Command is { } command ? command.Length + LengthBytesMax : int.MaxValue;
                if (room < 0 && calls.Count > 0)
                    break;
                calls.Add(_queued.Dequeue());
            }
            _isSending = calls.Count > 0;
            return _isSending ? _sent[++_lastId] = new Sent(_lastId, calls) : null;
        }
    }

    private void Fail(long id, Exception failure)
    {
        foreach (ObjectCall<TState> call in Take(id) ?? [])
            call.End(failure is RaftKvException known ? Copy(known, known.Outcome) : failure);
    }

    private ObjectCall<TState> Count(ObjectCall<TState> call, int sign)
    {
        (_calls, _bytes) = (_calls + sign, _bytes + (sign * (call.Command?.Length ?? 0)));
        return call;
    }

    private bool IsLate(long since) => host.Node.Time.GetElapsedTime(since) > host.RequestTimeout;

    private RaftKvException Busy() =>
        new($"Too many commands wait for the object '{keys.Name}'; try again.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };

    private sealed class Sent(long id, List<ObjectCall<TState>> calls)
    {
        public long Id => id;

        public List<ObjectCall<TState>> Calls => calls;

        /// <summary>When the store said that it has them.</summary>
        public long? WrittenAt { get; set; }
    }
}
