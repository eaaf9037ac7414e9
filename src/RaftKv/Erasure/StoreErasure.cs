using System.Text;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Objects;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Erasure;

/// <summary>Starts an erasure for a caller on this member, and reports its progress. <see cref="MemberEraser"/> does each member's part.</summary>
internal sealed class StoreErasure
{
    /// <summary>How long a caller waits for the members by default.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan PollPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ObjectPatience = TimeSpan.FromSeconds(30);

    private readonly ObjectHub _objects;
    private readonly KeyValueStateMachine _machine;
    private readonly BackupKeeper? _backups;
    private readonly StoreDiagnostics _diagnostics;
    private readonly MemberEraser _eraser;

    public StoreErasure(
        ObjectHub objects, KeyValueStateMachine machine, BackupKeeper? backups, StoreDiagnostics diagnostics, KeyValueStoreOptions options)
    {
        (_objects, _machine, _backups, _diagnostics) = (objects, machine, backups, diagnostics);
        _eraser = new MemberEraser(Node, machine, Reader, objects.Host.Proposer, options) { Rewritten = () => backups?.Hurry() };
    }

    private IRaftNode Node => _objects.Host.Node;

    private StoreReader Reader => _objects.Host.Reader;

    // The member's clock may be a fake that an application's test never advances.
    private TimeProvider Time => Scheduler.Of(Node.Time);

    /// <summary>Begins to follow the erasure's state, once the member is open.</summary>
    public void Start()
    {
        _machine.ErasureChanged = Follow;
        Follow();
    }

    /// <inheritdoc cref="MemberEraser.Stop"/>
    public void Stop() => _eraser.Stop();

    /// <inheritdoc cref="KeyValueStore.EraseAsync"/>
    public async Task<ErasureStatus> EraseAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        long revision = await RunAsync(new EraseCommand(ErasureStep.Request), cancellationToken).InPlace();
        // An object's commands are live keys until a snapshot replaces them. Only a later revision covers their deletion.
        List<string> objects = [];
        await WaitAsync(() => (objects = OldCommands.FindObjects(Reader, revision)).Count == 0, ObjectPatience, cancellationToken).InPlace();
        if (OldCommands.HasObjects(Reader))
            revision = await RunAsync(new EraseCommand(ErasureStep.Request), cancellationToken).InPlace();
        // Compacting unsaved revisions would leave a gap, and nothing newer could be restored until the next full backup.
        if (_backups is { } backups)
            await WaitAsync(() => backups.IsPast(revision), backups.Timeout, cancellationToken).InPlace();
        EraseCommand erase = new(ErasureStep.Erase, revision, text: Encoding.UTF8.GetBytes(ErasureText.Join(objects)));
        await RunAsync(erase, cancellationToken).InPlace();
        ErasureStatus? status = null;
        await WaitAsync(() => (status = TryReadStatus() ?? status) is { IsRunning: false }, timeout, cancellationToken).InPlace();
        return status ?? Reader.Read(ReadStatus);
    }

    /// <inheritdoc cref="KeyValueStore.GetErasureStatusAsync"/>
    public async Task<ErasureStatus> GetStatusAsync(CancellationToken cancellationToken)
    {
        await Reader.BarrierAsync(cancellationToken).InPlace();
        return Reader.Read(ReadStatus);
    }

    private void Follow()
    {
        if (_machine.Erasure.Pending > 0)
        {
            _objects.WakeAll();
            _backups?.Hurry();
        }
        _eraser.Wake();
    }

    private async Task<long> RunAsync(EraseCommand command, CancellationToken cancellationToken) =>
        (await _objects.Host.Proposer.RunAsync(command, cancellationToken).InPlace()).Revision;

    // Checks a condition on a read thread, until it holds or the time has passed.
    private async Task WaitAsync(Func<bool> condition, TimeSpan patience, CancellationToken cancellationToken)
    {
        for (long start = Time.GetTimestamp(); ;)
        {
            if (Node.Status.StopReason is { } reason)
                throw new RaftKvException(reason.Message, WriteOutcome.Unknown, null, reason) { Error = reason.Error };
            await new ReadThread(Node, cancellationToken);
            if (condition() || Time.GetElapsedTime(start) >= patience)
                return;
            await Task.Delay(PollPause, Time, CancellationToken.None).WaitAsync(cancellationToken).InPlace();
        }
    }

    // The erasure continues while this member's state is being rebuilt.
    private ErasureStatus? TryReadStatus()
    {
        try
        {
            return Reader.Read(ReadStatus);
        }
        catch (RaftKvException unreadable) when (unreadable.Error is RaftKvError.Repairing or RaftKvError.Storage)
        {
            return null;
        }
    }

    private ErasureStatus ReadStatus(MvccReadTransaction view)
    {
        ErasureRecord erasure = ErasureRecord.Read(view);
        IReadOnlyList<Raft.NodeId> absent = Node.Status.Health?.Absent ?? [];
        MemberErasure[] members =
        [
            .. from member in Node.Members.List()
               where member.Kind != MemberKind.Witness
               let report = ErasureReport.Read(view, member.NodeId)
               select new MemberErasure
               {
                   NodeId = member.NodeId,
                   Name = _diagnostics.NameOf(member.NodeId),
                   IsDone = report is { Step: ErasureStep.Done },
                   IsAbsent = absent.Contains(member.NodeId),
                   Failure = report is { Step: ErasureStep.Working, Text.Length: > 0 } ? report.Text : null,
                   Remainders = report is { Step: ErasureStep.Done } ? ErasureText.Split(report.Text) : [],
               },
        ];
        BackupErasure? backup = _backups?.Describe(BackupState.Read(view), erasure.Revision);
        bool hasLeaderFailed = members.Any(member => member.NodeId == Node.Leader && member.Failure is not null);
        return new ErasureStatus
        {
            Revision = erasure.Revision,
            Members = members,
            Objects = ErasureText.Split(erasure.Objects),
            Backup = backup,
            IsRunning = erasure.Revision > 0 && (members.Any(static member => member is { IsDone: false, IsAbsent: false, Failure: null })
                || (backup is { IsSaved: false, Failure: null } && !hasLeaderFailed)),
        };
    }
}
