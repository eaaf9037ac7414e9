using RaftKv.Node;
using RaftKv.Storage;

namespace RaftKv.Machine;

/// <summary>Tracks whether a state transfer is still active, so that an erasure can delete the file of an abandoned one.</summary>
/// <remarks>The node keeps the receiver of a failed or outdated transfer until the next transfer begins.</remarks>
internal sealed class IdleTrackingSnapshotReceiver(IMachineReceiver receiver) : IMachineReceiver
{
    private readonly Lock _lock = new();
    private volatile bool _isIdle;
    private bool _isDiscarded;

    /// <summary>Treats the transfer as idle until its next call.</summary>
    public void MarkIdle() => _isIdle = true;

    /// <summary>Closes the transfer's file, unless it was used since <see cref="MarkIdle"/>. If the transfer resumes after all, it fails.</summary>
    public bool DisposeIfIdle()
    {
        lock (_lock)
        {
            if (!_isIdle)
                return false;
            Discard();
            return true;
        }
    }

    /// <summary>Closes the transfer's file. If the transfer resumes after all, it fails.</summary>
    public void Discard()
    {
        lock (_lock)
        {
            _isDiscarded = true;
            receiver.Dispose();
        }
    }

    public void Begin(long? length) => RunAndMarkActive(() => receiver.Begin(length));

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            MarkActive();
            receiver.Write(offset, bytes);
        }
    }

    public void Verify() => RunAndMarkActive(receiver.Verify);

    public void Install() => RunAndMarkActive(receiver.Install);

    public void Dispose() => receiver.Dispose();

    // Notes the use at the end too, because the call may outlast a call of MarkIdle.
    private void RunAndMarkActive(Action call)
    {
        lock (_lock)
        {
            MarkActive();
            call();
            MarkActive();
        }
    }

    private void MarkActive()
    {
        _isIdle = false;
        if (_isDiscarded)
            throw new StorageIoException("An erasure deleted the file of this snapshot transfer, because the transfer had stalled.");
    }
}
