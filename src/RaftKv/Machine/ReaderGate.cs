using RaftKv.Storage;

namespace RaftKv.Machine;

/// <summary>Counts the readers of the store's files. Replacing or closing the store waits for current readers, and keeps new ones out.</summary>
internal sealed class ReaderGate
{
    private readonly object _monitor = new();
    private readonly TaskCompletionSource _closedAndDrained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _readerCount;
    private TaskCompletionSource? _noReadersSignal;
    private bool _hasReaderEntered;
    private bool _isPaused;
    private bool _isClosed;

    /// <summary>Admits a reader, and blocks while the gate is paused. Each call must be followed by one <see cref="Leave"/>.</summary>
    /// <exception cref="ObjectDisposedException">The store was closed.</exception>
    public void Enter()
    {
        using (Uninterruptible.Enter(_monitor))
        {
            while (_isPaused && !_isClosed)
                Uninterruptible.WaitForPulseOrInterrupt(_monitor);
            ObjectDisposedException.ThrowIf(_isClosed, typeof(KeyValueStateMachine));
            _readerCount++;
            _hasReaderEntered = true;
        }
    }

    /// <summary>Whether a reader has entered since the last call.</summary>
    public bool TakeReaderEnteredFlag() => Interlocked.Exchange(ref _hasReaderEntered, false);

    /// <summary>Called when an admitted reader has finished.</summary>
    public void Leave()
    {
        TaskCompletionSource? noReadersSignal;
        using (Uninterruptible.Enter(_monitor))
        {
            if (--_readerCount > 0)
                return;
            (noReadersSignal, _noReadersSignal) = (_noReadersSignal, null);
            if (_isPaused)
                Monitor.PulseAll(_monitor);
            if (_isClosed)
                _closedAndDrained.TrySetResult();
        }
        noReadersSignal?.SetResult();
    }

    /// <summary>Completes when the gate is next empty, on the thread of the last reader. It blocks no reader.</summary>
    public Task WaitUntilEmptyAsync(CancellationToken cancellationToken)
    {
        using (Uninterruptible.Enter(_monitor))
            return _readerCount == 0 ? Task.CompletedTask : (_noReadersSignal ??= new TaskCompletionSource()).Task.OrCanceled(cancellationToken);
    }

    /// <summary>Blocks new readers until <see cref="Resume"/>, and returns when all current readers have left.</summary>
    public void PauseAndDrain()
    {
        using (Uninterruptible.Enter(_monitor))
        {
            _isPaused = true;
            while (_readerCount > 0)
                Monitor.Wait(_monitor);
        }
    }

    /// <summary>Admits readers again.</summary>
    public void Resume()
    {
        using (Uninterruptible.Enter(_monitor))
        {
            _isPaused = false;
            Monitor.PulseAll(_monitor);
        }
    }

    /// <summary>Rejects new readers permanently, and completes when all current readers have left.</summary>
    public Task CloseAsync()
    {
        using (Uninterruptible.Enter(_monitor))
        {
            _isClosed = true;
            Monitor.PulseAll(_monitor);
            if (_readerCount == 0)
                _closedAndDrained.TrySetResult();
        }
        return _closedAndDrained.Task;
    }
}
