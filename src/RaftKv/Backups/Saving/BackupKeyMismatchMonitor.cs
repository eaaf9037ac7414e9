using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Backups;

/// <summary>
/// Lets a follower report that the leader's backups do not match the follower's encryption keys. A leader without the key
/// cannot know that it should encrypt.
/// </summary>
internal sealed class BackupKeyMismatchMonitor : IDisposable
{
    private static readonly TimeSpan CheckIntervalMin = TimeSpan.FromSeconds(1);

    private readonly IRaftNode _node;
    private readonly BackupSettings _settings;
    private readonly ITimer? _timer;
    private Task _checkTask = Task.CompletedTask;
    private string? _lastLoggedMismatch;

    public BackupKeyMismatchMonitor(IRaftNode node, BackupSettings settings, BlockingJobRunner jobRunner, Func<BackupState> readState)
    {
        (_node, _settings) = (node, settings);
        if (settings.EncryptionKeys.Current is null)
            return;
        TimeSpan period = settings.Interval > CheckIntervalMin ? settings.Interval : CheckIntervalMin;
        // Run the check on another thread, because reading the state may block on the disk, and a timer callback must not block.
        _timer = node.Time.CreateTimer(
            _ => _checkTask = _checkTask.IsCompleted ? jobRunner.Run(() => LogNewMismatch(readState())) : _checkTask, null, period, period);
    }

    /// <summary>Describes the mismatch, or returns null. The leader reports its own problems as the failure of a backup.</summary>
    public string? FindMismatch(BackupState state) => _node.Status is var status && status.Raft.Leader is var leader
        && leader != NodeId.None && leader != status.NodeId
            ? BackupEncryptionKeyValidator.FindMismatch(state, _settings.EncryptionKeys)
            : null;

    public void Dispose() => _timer?.Dispose();

    private Task LogNewMismatch(BackupState state)
    {
        string? mismatch = FindMismatch(state);
        if (mismatch is not null && mismatch != _lastLoggedMismatch)
            BackupLog.KeyMismatch(_settings.Logger, _node.Status.NodeId, mismatch);
        _lastLoggedMismatch = mismatch;
        return Task.CompletedTask;
    }
}
