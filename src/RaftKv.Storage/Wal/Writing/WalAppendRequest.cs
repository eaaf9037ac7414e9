namespace RaftKv.Storage.Wal;

/// <summary>One call to Append and its outcome. Each thread reuses one instance, including its monitor.</summary>
internal sealed class WalAppendRequest
{
    // Under load, the write usually finishes while the thread yields, which is cheaper than sleeping and waking.
    private const int YieldsBeforeSleep = 16;

    private const int StateWaiting = 0;
    private const int StateAsleep = 1;
    private const int StateWriting = 2;
    private const int StateDone = 3;

    [ThreadStatic]
    private static WalAppendRequest? _threadInstance;

    private int _state;

    public WalBatch Batch { get; private set; } = new();

    public StorageException? StorageError { get; set; }

    public ArgumentException? ValidationError { get; set; }

    public static WalAppendRequest ForCurrentThread(WalBatch batch)
    {
        WalAppendRequest request = _threadInstance ??= new WalAppendRequest();
        request.Reset(batch);
        return request;
    }

    public void Reset(WalBatch batch)
    {
        Batch = batch;
        StorageError = null;
        ValidationError = null;
        _state = StateWaiting;
    }

    /// <summary>Waits until the batch has an outcome, or until this caller must write for all waiting callers.</summary>
    /// <returns>Whether this caller must write.</returns>
    public bool WaitUntilDoneOrPromoted()
    {
        for (int i = 0; i < YieldsBeforeSleep && Volatile.Read(ref _state) == StateWaiting; i++)
            Thread.Yield();
        if (Interlocked.CompareExchange(ref _state, StateAsleep, StateWaiting) == StateWaiting)
        {
            using (Uninterruptible.Enter(this))
            {
                Uninterruptible.WaitWhile(this, this, static request => Volatile.Read(ref request._state) == StateAsleep);
            }
        }

        return Volatile.Read(ref _state) == StateWriting;
    }

    public void PromoteToWriter() => SetStateAndWakeCaller(StateWriting);

    public void Complete() => SetStateAndWakeCaller(StateDone);

    private void SetStateAndWakeCaller(int state)
    {
        if (Interlocked.Exchange(ref _state, state) != StateAsleep)
            return;
        using (Uninterruptible.Enter(this))
            Monitor.PulseAll(this);
    }
}
