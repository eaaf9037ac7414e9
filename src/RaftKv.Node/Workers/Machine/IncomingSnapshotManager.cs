using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>
/// Owns a state machine's snapshot receiver. The loop begins and abandons fetches without waiting, so a transport may still be writing for an
/// abandoned one. This class lets one call run at a time, and rejects those of abandoned fetches.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "StopAsync disposes of the receiver.")]
internal sealed class IncomingSnapshotManager
{
    private readonly ISnapshotMachine _machine;
    private readonly Action<Exception> _onError;
    private readonly SerialBatchQueue<IncomingSnapshotFetch> _newFetches;

    // Held during every call to the state machine. The loop never takes it.
    private readonly Lock _machineLock = new();
    private volatile IncomingSnapshotFetch? _currentFetch;
    private (IncomingSnapshotFetch Fetch, IMachineReceiver Receiver)? _openReceiver;

    public IncomingSnapshotManager(ISnapshotMachine machine, Executor threads, Action<Exception> onError)
    {
        (_machine, _onError) = (machine, onError);
        _newFetches = new SerialBatchQueue<IncomingSnapshotFetch>(threads, fetches => SwitchReceiverToFetch(fetches[^1]), onError);
    }

    /// <summary>Abandons the current fetch, and returns the receiver of a new one. Does not call the state machine.</summary>
    public IMachineReceiver BeginNewFetch()
    {
        IncomingSnapshotFetch fetch = _currentFetch = new IncomingSnapshotFetch(this);
        _newFetches.Add(fetch);
        return fetch;
    }

    /// <summary>Installs the snapshot of the current fetch.</summary>
    public void Install() => _currentFetch!.Install();

    /// <summary>Waits for the call in flight, and disposes of the receiver.</summary>
    public async Task StopAsync()
    {
        _currentFetch = null;
        await _newFetches.StopAsync().OnExecutor();
        lock (_machineLock)
            CloseReceiver();
    }

    // Frees the files of the abandoned fetch, even if the new one never receives anything.
    private void SwitchReceiverToFetch(IncomingSnapshotFetch fetch)
    {
        lock (_machineLock)
            TryOpenReceiver(fetch);
    }

    private IMachineReceiver? TryOpenReceiver(IncomingSnapshotFetch fetch)
    {
        if (_currentFetch != fetch)
            return null;
        try
        {
            if (_openReceiver?.Fetch != fetch)
            {
                CloseReceiver();
                _openReceiver = (fetch, _machine.BeginReceive());
            }
            return _openReceiver!.Value.Receiver;
        }
        catch (Exception failure)
        {
            _onError(failure);
            throw;
        }
    }

    private void CloseReceiver()
    {
        IMachineReceiver? receiver = _openReceiver?.Receiver;
        _openReceiver = null;
        receiver?.Dispose();
    }

    private sealed class IncomingSnapshotFetch(IncomingSnapshotManager owner) : IMachineReceiver
    {
        private IMachineReceiver Receiver => owner.TryOpenReceiver(this) ?? throw new OperationCanceledException("the fetch was cancelled");

        public void Begin(long? length)
        {
            lock (owner._machineLock)
                Receiver.Begin(length);
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            lock (owner._machineLock)
                Receiver.Write(offset, bytes);
        }

        public void Verify()
        {
            lock (owner._machineLock)
                Receiver.Verify();
        }

        public void Install()
        {
            lock (owner._machineLock)
                Receiver.Install();
        }

        public void Dispose()
        {
            // The owner disposes of the receiver when the next fetch begins, or when the group stops.
        }
    }
}
