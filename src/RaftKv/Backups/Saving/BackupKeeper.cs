using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Backups;

/// <summary>Has backups saved while this member leads, gives up those that hang, and tells on any member how they are.</summary>
internal sealed class BackupKeeper : IDisposable
{
    private const int IntervalsUntilOverdue = 3;

    private static readonly TimeSpan PassMax = TimeSpan.FromMilliseconds(250);

    // Closing waits so long for the threads, so that files are closed; one that hangs in the target is left behind.
    private static readonly TimeSpan StopPatience = TimeSpan.FromSeconds(2);

    private readonly IRaftNode _node;
    private readonly StoreReader _reader;
    private readonly BackupSettings _settings;
    private readonly BackupThreads _threads;
    private readonly Func<BackupWriter> _beginTerm;
    private readonly DateTimeOffset _openedAt;
    private readonly ITimer _passes;
    private readonly Lock _lock = new();
    private BackupWriter? _writer;
    private BackupJob? _round;
    private Task _givingUp = Task.CompletedTask;
    private bool _isWanted;
    private bool _isClosed;
    private (long Revision, long Since)? _holding;
    private volatile BackupState _state = new();

    public BackupKeeper(IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings)
    {
        (_node, _reader, _settings, _openedAt) = (node, reader, settings, settings.Now);
        _threads = new BackupThreads(machine, node.Time);
        _beginTerm = () => new BackupWriter(node, machine, reader, records, settings, _threads);
        TimeSpan pass = settings.Interval / 2 < PassMax ? settings.Interval / 2 : PassMax;
        _passes = node.Time.CreateTimer(static self => ((BackupKeeper)self!).Pass(), this, pass, pass);
    }

    public BackupStatus Status
    {
        get
        {
            BackupState state = ReadState();
            TimeSpan age = _settings.Now - (state.LastGood ?? _openedAt);
            bool isOverdue = age > (IntervalsUntilOverdue * _settings.Interval) + _settings.Timeout;
            return new BackupStatus
            {
                LastGood = state.LastGood,
                Revision = state.GoodRevision,
                Age = age > TimeSpan.Zero ? age : TimeSpan.Zero,
                IsOverdue = isOverdue,
                Failure = isOverdue && _node.Status is { Raft.Configuration.Identity: 0, StopReason: null } && _node.Leader is not null
                    ? "The cluster's format is too old for backups: upgrade all members, and activate the format."
                    : state.Failure,
                FailedAt = state.FailedAt,
            };
        }
    }

    /// <summary>How much of a compaction that is due may happen now. The rest is saved first, unless that fails or takes too long.</summary>
    public long AllowCompaction(long due)
    {
        lock (_lock)
        {
            long saved = _state.Last?.Revision ?? 0;
            if (due <= saved || _state.Failure is not null)
            {
                _holding = null;
                return due;
            }
            _isWanted = true;
            if (_holding?.Revision != saved)
                _holding = (saved, _node.Time.GetTimestamp());
            return _node.Time.GetElapsedTime(_holding.Value.Since) < _settings.Timeout ? saved : due;
        }
    }

    public Task SaveLastAsync(TimeSpan patience) => Task.CompletedTask;

    public void Dispose()
    {
        _passes.Dispose();
        Task ended;
        lock (_lock)
        {
            _isClosed = true;
            ended = GiveUp(_writer, null);
        }
        if (_threads.IsSimulated)
            Cancel(_round, _writer);
        else
            Task.WaitAny([ended], StopPatience);
    }

    private BackupState ReadState()
    {
        try
        {
            return _state = _reader.Read(BackupState.Read);
        }
        catch (RaftKvException)
        {
            // The member is not open, has stopped, or is being rebuilt: what it knew last gets older.
            return _state;
        }
    }

    // On the timer's thread, which must not wait.
    private void Pass()
    {
        RaftNodeStatus status = _node.Status;
        bool leads = status is { StopReason: null, IsRebuilding: false, Raft.Role: Role.Leader, Raft.Configuration.Identity: not 0 }
            && status.ActiveFormat.Machine >= MachineFormat.Second;
        lock (_lock)
        {
            if (_isClosed)
                return;
            if (_writer is not null && (!leads || _writer.Term != status.Raft.Term))
            {
                _givingUp = Task.WhenAll(_givingUp, GiveUp(_writer, null));
                _writer = null;
            }
            // While a thread hangs in the target, no other is sent after it.
            if (!leads || !_givingUp.IsCompleted)
                return;
            _isWanted |= _writer is null;
            BackupWriter writer = _writer ??= _beginTerm();
            if (HasStalled(writer))
            {
                _givingUp = GiveUp(writer, $"{_settings.Target} made no progress for {_settings.Timeout}.");
                _writer = null;
            }
            else if (_round is not { Running.IsCompleted: false } && (_isWanted || IsDue(writer)))
            {
                BackupJob job = new(_settings.Target, _reader, _threads);
                (_round, _isWanted) = (job, false);
                job.Start(() => RunAsync(writer, job));
            }
        }
    }

    private bool IsDue(BackupWriter writer) =>
        _round is not { } last || last.Elapsed >= _settings.Interval || (writer.Full is { Job.Running.IsCompleted: true } && _state.Failure is null);

    private bool HasStalled(BackupWriter writer) =>
        (_round is { Running.IsCompleted: false } round && round.Stalled > _settings.Timeout)
        || (writer.Full is { Job.Running.IsCompleted: false } full && full.Job.Stalled > _settings.Timeout);

    private static void Cancel(BackupJob? round, BackupWriter? writer)
    {
        round?.Cancel();
        writer?.Full?.Job.Cancel();
    }

    // Completes when the writer's threads have ended. Cancelling runs code of the target, so it has a thread too.
    private Task GiveUp(BackupWriter? writer, string? failure)
    {
        BackupJob? round = _round;
        return writer is null ? _givingUp : _threads.Run(async () =>
        {
            Cancel(round, writer);
            if (failure is not null)
                await FailAsync(writer, failure).InPlace();
            await _threads.Wait(round?.Running ?? Task.CompletedTask);
            // The round may have started a job meanwhile.
            Cancel(null, writer);
            await _threads.Wait(Task.WhenAny(writer.Full?.Job.Running ?? Task.CompletedTask));
        });
    }

    private async Task RunAsync(BackupWriter writer, BackupJob job)
    {
        try
        {
            _state = await writer.RoundAsync(job).InPlace();
        }
        catch (Exception e)
        {
            // The target is the application's code. Failures of the cluster are reported by requests, and show here as a growing age.
            if (!job.IsCancelled && e is not RaftKvException { Error: not RaftKvError.Storage })
                await FailAsync(writer, e.Message).InPlace();
        }
    }

    private async Task FailAsync(BackupWriter writer, string failure)
    {
        try
        {
            _state = await writer.FailAsync(failure).InPlace();
        }
        catch (RaftKvException)
        {
            // The failure is logged, and the next round meets it again.
        }
    }
}
