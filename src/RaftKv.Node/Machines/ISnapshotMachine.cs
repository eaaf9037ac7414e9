namespace RaftKv.Node;

/// <summary>
/// A state machine that supports snapshots, so that a member that is far behind receives the state instead of the log. This bounds the log
/// (<see cref="MemberOptionsBase.LogBytesKeptMax"/>). Without snapshots, entries are kept for as long as any member lacks them.
/// </summary>
public interface ISnapshotMachine : IStateMachine
{
    /// <summary>
    /// Whether <see cref="OpenSnapshot"/> may run in parallel with <see cref="IStateMachine.Apply"/>. If false, it is called between batches and must
    /// be cheap. If true, it may also overlap a checkpoint, but not an installation or another call of itself.
    /// </summary>
    bool OpensBesideApply => false;

    /// <summary>Opens a snapshot to send to another member. Reading it must not block apply.</summary>
    /// <returns>The state at <see cref="IStateMachine.Durable"/> or any later position. The caller disposes of it.</returns>
    IMachineSnapshot OpenSnapshot();

    /// <summary>
    /// Creates a receiver for a snapshot from another member. It may be called in parallel with any other method, and must not change anything yet. A
    /// previous receiver has been disposed of.
    /// </summary>
    IMachineReceiver BeginReceive();
}

/// <summary>A snapshot that does not change while it is open. Used by one thread at a time, in parallel with the state machine.</summary>
public interface IMachineSnapshot : IDisposable
{
    /// <summary>The last command that the snapshot includes. Read it together with the data, for example in the same transaction.</summary>
    Raft.LogPosition Position { get; }

    /// <summary>The snapshot's size.</summary>
    /// <value>Bytes; null if the size is unknown until the end.</value>
    long? Length { get; }

    /// <summary>Reads at an offset. The offset is either the end of the last read or the start of an earlier read.</summary>
    /// <param name="offset">Bytes from the beginning.</param>
    /// <param name="destination">The buffer. Fill it completely, unless the snapshot ends first.</param>
    /// <returns>The number of bytes read. It is less than requested only at the end.</returns>
    int Read(long offset, Span<byte> destination);
}

/// <summary>Receives a snapshot in parallel with apply, and finally replaces the state with it. Used by one thread at a time.</summary>
public interface IMachineReceiver : IDisposable
{
    /// <summary>Starts a snapshot, and discards anything that was received before.</summary>
    /// <param name="length">Bytes; null if the size is unknown until the end.</param>
    void Begin(long? length);

    /// <summary>Receives the next bytes.</summary>
    /// <param name="offset">The offset in the snapshot, which is the end of the previous write.</param>
    /// <param name="bytes">Valid until the call returns.</param>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes the complete snapshot durable and verifies it. It does not replace the state yet.</summary>
    /// <exception cref="Storage.StorageCorruptException">The snapshot is invalid, and will be fetched again.</exception>
    void Verify();

    /// <summary>
    /// Replaces the state with the verified snapshot. Called between batches. On return the state must be durable, and
    /// <see cref="IStateMachine.Applied"/> and <see cref="IStateMachine.Durable"/> must report its position. A crash must leave either the old state
    /// or the new one.
    /// </summary>
    /// <remarks>
    /// Close all connections to the old files first, including pooled ones. If either property then reports another index than the sender's
    /// <see cref="IMachineSnapshot.Position"/>, the group stops on this member with <see cref="RaftKvError.Faulted"/>.
    /// </remarks>
    void Install();
}
