using System.Diagnostics.CodeAnalysis;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>
/// The base class for a state machine whose state fits in memory. You implement <see cref="Apply"/>, <see cref="Save"/> and <see cref="Load"/>. It
/// keeps a checksummed checkpoint in the node's directory, so that the log can shrink, and streams that file to members that need the state.
/// </summary>
/// <remarks>
/// Pass a new instance each time you start a node or group. The three methods are called one at a time, and must not throw. Use
/// <see cref="Read"/> to access the state from other threads.
/// </remarks>
[SuppressMessage("Design", "CA1033", Justification = "Only the node may call the interfaces' members.")]
public abstract class InMemoryStateMachine : ISnapshotMachine
{
    // Roughly what the log stores for a command in addition to its payload.
    private const int EntryOverheadBytes = 96;

    // Held while the state changes or the application reads it.
    private readonly Lock _lock = new();
    private CheckpointFileStore? _checkpointFiles;
    private long _bytesSinceCheckpoint;
    private bool _isStateIncomplete;

    /// <summary>How much the log grows between two checkpoints. If the last checkpoint is larger than this, its size is used instead.</summary>
    /// <remarks>A <see cref="NodeHost"/> whose shared log is large requests checkpoints earlier, but never before that size is reached.</remarks>
    /// <value>Bytes; default 32 MiB; at least 1. Too small: commands often wait for <see cref="Save"/>. Too large: a restart replays more.</value>
    public long CheckpointBytes
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfNegativeOrZero(value, nameof(CheckpointBytes));
            field = value;
        }
    } = 32 << 20;

    /// <summary>The last command that the state includes, or the one that is being applied. Other threads must use <see cref="Read"/>.</summary>
    public LogPosition Applied { get; private set; }

    /// <summary>
    /// The <see cref="Command.Format"/> at <see cref="Applied"/>. Every member supports it, so <see cref="Save"/> can choose its encoding by it.
    /// During <see cref="Load"/>, it has the value that it had when the state was saved.
    /// </summary>
    protected int Format { get; private set; } = 1;

    LogPosition IStateMachine.Durable => CheckpointFiles.DurablePosition;

    bool IStateMachine.CheckpointDue => _bytesSinceCheckpoint >= Math.Max(CheckpointBytes, CheckpointFiles.SizeBytes);

    long? IStateMachine.LastCheckpointBytes => CheckpointFiles.SizeBytes;

    bool IStateMachine.KeepsCommands => false;

    private CheckpointFileStore CheckpointFiles => _checkpointFiles ?? throw new InvalidOperationException(
        $"{GetType().Name} has no directory. Pass it directly to RaftNode.StartAsync or NodeHost.StartGroupAsync, without a wrapper.");

    /// <summary>
    /// Runs a query while the state does not change. For a linearizable read, first await <see cref="RaftNode.ReadBarrierAsync"/>. Thread-safe.
    /// </summary>
    /// <param name="query">Reads the state. Commands wait for it, so it must be short, and must not wait for the node.</param>
    /// <exception cref="InvalidOperationException"><see cref="Apply"/> or <see cref="Load"/> has thrown, so the state is incomplete.</exception>
    public T Read<T>(Func<T> query)
    {
        ArgumentNullException.ThrowIfNull(query);
        lock (_lock)
        {
            return _isStateIncomplete
                ? throw new InvalidOperationException(
                    $"The state of {GetType().Name} is incomplete, because Apply or Load threw. RaftNode.Stopped has the error.")
                : query();
        }
    }

    void IStateMachine.Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        using Lock.Scope scope = _lock.EnterScope();
        try
        {
            for (int i = 0; i < commands.Length; i++)
            {
                results.Begin(i);
                (Applied, Format) = (commands[i].Position, commands[i].Format);
                using (AmbientContext.EnterEmpty())
                    results.Set(i, Apply(commands[i].Payload.Span));
                _bytesSinceCheckpoint += commands[i].Payload.Length + EntryOverheadBytes;
            }
        }
        catch
        {
            _isStateIncomplete = true;
            throw;
        }
    }

    void IStateMachine.Checkpoint()
    {
        if (Applied != CheckpointFiles.DurablePosition)
            WriteCheckpoint();
    }

    IMachineSnapshot ISnapshotMachine.OpenSnapshot()
    {
        if (!CheckpointFiles.HasReadableCheckpoint)
            WriteCheckpoint();
        return CheckpointFiles.OpenSnapshot();
    }

    IMachineReceiver ISnapshotMachine.BeginReceive() => CheckpointFiles.BeginReceive();

    /// <summary>Loads the last checkpoint, and takes ownership of the directory.</summary>
    /// <exception cref="Storage.StorageCorruptException">The checkpoint is damaged. The state is unchanged, and the call may be repeated.</exception>
    internal void Open(IStorageDirectory directory)
    {
        if (_checkpointFiles is not null || _isStateIncomplete)
            throw new InvalidOperationException($"This {GetType().Name} was already started. Create a new instance for each start.");
        _checkpointFiles = new CheckpointFileStore(directory, LoadCheckpoint);
    }

    /// <summary>Closes the directory. The state can still be read.</summary>
    internal void Close() => _checkpointFiles?.Directory.Dispose();

    /// <summary>Applies a command. The same commands must produce the same state on every member, so do not use clocks or random numbers.</summary>
    /// <param name="command">The proposed bytes. Reject invalid ones with a result, because an exception would stop every member.</param>
    /// <returns>The result for the proposer, or <c>default</c> for none. It is not copied, so do not change the bytes afterwards.</returns>
    /// <remarks>
    /// Builds that run together must treat each command identically, so a new command needs a new <see cref="Format"/>. See "Add a command
    /// in a rolling update" in docs/using/hosting-a-state-machine.md.
    /// </remarks>
    protected abstract ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command);

    /// <summary>Writes the whole state, without changing it. Commands wait meanwhile, but <see cref="Read"/> does not.</summary>
    /// <param name="destination">A buffered stream that cannot seek. You need not flush it or dispose of it.</param>
    protected abstract void Save(Stream destination);

    /// <summary>Replaces the whole state with one that <see cref="Save"/> wrote. Clear collections first, because they may not be empty.</summary>
    /// <param name="source">A buffered stream that cannot seek. Its checksum has been verified.</param>
    protected abstract void Load(Stream source);

    private void WriteCheckpoint()
    {
        using (AmbientContext.EnterEmpty())
            CheckpointFiles.Write(new CheckpointHeader(Applied, Format), Save);
        _bytesSinceCheckpoint = 0;
    }

    private void LoadCheckpoint(CheckpointReader checkpoint)
    {
        using Lock.Scope scope = _lock.EnterScope();
        try
        {
            (Applied, Format, _bytesSinceCheckpoint) = (checkpoint.Header.Position, checkpoint.Header.MachineFormat, 0);
            using (AmbientContext.EnterEmpty())
                Load(checkpoint);
            checkpoint.Verify();
        }
        catch
        {
            _isStateIncomplete = true;
            throw;
        }
    }
}
