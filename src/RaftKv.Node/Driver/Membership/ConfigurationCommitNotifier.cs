using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Reports each configuration to <see cref="NodeDriverOptions.MembersCommitted"/> once it is known to be committed. A configuration that only a
/// deposed leader appended is never reported.
/// </summary>
internal sealed class ConfigurationCommitNotifier
{
    private readonly Action<Configuration> _onCommitted;
    private readonly RaftCore _core;
    private LogIndex? _pendingIndex;

    public ConfigurationCommitNotifier(NodeDriverOptions options, RaftStatus start, RaftCore core)
    {
        (_onCommitted, _core) = (options.MembersCommitted ?? (static _ => { }), core);
        if (start.Commit > LogIndex.Zero)
            Notify(start.Commit);
        if (start.ConfigurationIndex > start.Commit)
            _pendingIndex = start.ConfigurationIndex;
    }

    /// <summary>Called when a new configuration takes effect.</summary>
    public void Changed(ConfigurationChanged changed) => _pendingIndex = changed.Index;

    /// <summary>Reports the current configuration if it has just been committed.</summary>
    public void NotifyIfCommitted()
    {
        if (_pendingIndex is not { } next || _core.Commit < next)
            return;
        _pendingIndex = null;
        Notify(_core.Commit);
    }

    // Reports nothing for an empty configuration, which a node has while it waits to be added or readmitted.
    private void Notify(LogIndex commit)
    {
        Configuration committed = _core.ConfigurationAt(commit);
        if (!committed.Voters.IsEmpty)
            _onCommitted(committed);
    }
}
