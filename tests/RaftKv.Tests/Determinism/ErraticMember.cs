using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests.Determinism;

/// <summary>Applies a log in random batches, and between them does everything else that a member may do to its store.</summary>
internal sealed class ErraticMember : ICommandResults, IDisposable
{
    public const int SessionsMax = 3;

    private readonly SplittableRandom _random;
    private readonly SimulatedDisk _disk;
    private readonly MvccOptions _options;
    private readonly Action<int, ReadOnlyMemory<byte>> _onResult;
    private readonly double _awaitedShare;
    private int _batchStart;
    private int _checksUntilAbort;

    /// <param name="random">Decides what the member does.</param>
    /// <param name="onResult">Receives each awaited result, with the offset of its command in the log.</param>
    public ErraticMember(SplittableRandom random, Action<int, ReadOnlyMemory<byte>> onResult)
    {
        _random = random;
        _onResult = onResult;
        _disk = new SimulatedDisk(random.Fork("disk"));
        _options = new MvccOptions { PageSizeBytes = 1024 << random.Next(3), CacheBytes = 1 << 20, ReserveBytes = 64 * 1024 };
        _awaitedShare = random.Next(3) / 2.0;
        Machine = Open();
    }

    public KeyValueStateMachine Machine { get; private set; }

    /// <summary>Whether the member builds only one large response for each batch.</summary>
    public bool LimitsResponses { get; init; }

    /// <summary>Reaches the end of the log, perhaps through a snapshot of another member.</summary>
    public void CatchUp(Command[] log, KeyValueStateMachine donor)
    {
        while (Machine.Applied != log[^1].Position)
        {
            Disturb(donor, log[^1].Format);
            _batchStart = (int)Machine.Applied.Index.Value;
            if (_batchStart < log.Length)
                Apply([.. log.Skip(_batchStart).Take(1 + _random.Next(1 << _random.Next(7)))]);
        }
    }

    public bool IsAwaited(int index) => _random.Chance(_awaitedShare);

    public void Set(int index, ReadOnlyMemory<byte> result) => _onResult(_batchStart + index, result);

    public void Dispose() => Machine.Dispose();

    // Some batches are rolled back midway and applied again, as after a full disk.
    private void Apply(Command[] batch)
    {
        _checksUntilAbort = _random.Chance(0.1) ? _random.Next(batch.Length) : int.MaxValue;
        Machine.ApplyOptions = Machine.ApplyOptions with { ResponseBytesMax = LimitsResponses ? 1 : long.MaxValue };
        if (_checksUntilAbort < batch.Length)
            Assert.Throws<OperationCanceledException>(() => Machine.Apply(batch, this));
        Machine.Apply(batch, this);
    }

    private void Disturb(KeyValueStateMachine donor, int format)
    {
        switch (_random.Next(20))
        {
            case < 3:
                Machine.Checkpoint();
                break;
            case < 6:
                Machine.Close(writesCheckpoint: _random.Chance(0.6));
                _disk.Crash();
                Machine = Open();
                break;
            case < 9:
                for (int rounds = _random.Next(30); rounds > 0; rounds--)
                    Machine.Idle();
                break;
            case 9 when !Machine.Rewriter!.IsActive:
                Install(donor.Applied.Index > Machine.Applied.Index && _random.Chance(0.3) ? donor : Machine, format);
                break;
            case < 14 when Machine.Rewriter!.IsActive:
                Machine.Rewriter.SwitchToCopy();
                Machine.Rewriter.EndRewrite();
                break;
            case 10 when Machine.Metadata.ErasureRecord.Revision is > 0 and var erasedRevision:
                Machine.Rewriter!.CopyStore(erasedRevision, static () => { });
                break;
            default:
                break;
        }
    }

    private void Install(KeyValueStateMachine source, int format)
    {
        source.Checkpoint();
        using IMachineReceiver receiver = Machine.BeginReceive();
        using (IMachineSnapshot snapshot = _random.Chance(0.5) ? source.OpenSnapshot() : source.Snapshots.OpenSnapshot(format))
        {
            receiver.Begin(snapshot.Length);
            byte[] buffer = new byte[64 * 1024];
            for (int offset = 0, length; (length = snapshot.Read(offset, buffer)) > 0; offset += length)
                receiver.Write(offset, buffer.AsSpan(0, length));
        }
        receiver.Install();
    }

    private KeyValueStateMachine Open() => new(_disk.Root, _options)
    {
        SessionsMax = SessionsMax,
        CleanupStepsPerRound = 4,
        ApplyOptions = new CommandApplyOptions
        {
            HasCloseTimedOut = () => _checksUntilAbort-- == 0,
            Journal = _random.Chance(0.5) ? new MetadataChangeJournal() : null,
        },
    };
}
