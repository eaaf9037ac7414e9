namespace RaftKv.Etcd.Memory;

/// <summary>Memory that one call holds in a <see cref="MemoryReservationPool"/>. Disposing of the reservation releases it.</summary>
internal sealed class MemoryReservation(MemoryReservationPool pool, long bytes) : IDisposable
{
    /// <summary>The reserved size. The pool's lock guards this property and <see cref="WaitingForClientState"/>.</summary>
    public long Bytes { get; set; } = bytes;

    /// <summary>When the call began to wait for its client, and how to abort the call. Null while the server is working.</summary>
    public (long Since, Action Abort)? WaitingForClientState { get; set; }

    /// <summary>Marks the call as waiting for its client. The pool aborts it if it blocks other calls for too long.</summary>
    public void BeginWaitingForClient(Action abort) => pool.SetStallHandler(this, abort);

    /// <summary>Marks the call as no longer waiting for its client.</summary>
    public void EndWaitingForClient() => pool.SetStallHandler(this, abort: null);

    /// <summary>Changes the reserved size without waiting. Increase it only for memory that is already allocated.</summary>
    public void Resize(long bytes) => pool.Resize(this, bytes);

    public void Dispose() => pool.Release(this);
}
