using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>
/// Reports each configuration to <see cref="IDriverHost.OnMembersCommitted"/> once it is known to be committed. A configuration that only a
/// deposed leader appended is never reported.
/// </summary>
internal sealed class ConfigurationCommitNotifier
{
    private readonly IDriverHost _host;
    private readonly RaftCore _core;
    private LogIndex? _uncommittedConfigIndex;

    public ConfigurationCommitNotifier(NodeDriverOptions options, RaftStatus initialStatus, RaftCore core)
    {
        (_host, _core) = (options.Host, core);
        if (initialStatus.Commit > LogIndex.Zero)
            ReportConfigurationAt(initialStatus.Commit);
        if (initialStatus.ConfigurationIndex > initialStatus.Commit)
            _uncommittedConfigIndex = initialStatus.ConfigurationIndex;
    }

    /// <summary>Called when a new configuration takes effect.</summary>
    public void OnConfigurationChanged(ConfigurationChanged change) => _uncommittedConfigIndex = change.Index;

    /// <summary>Reports the current configuration if it has just been committed.</summary>
    public void NotifyIfCommitted()
    {
        if (_uncommittedConfigIndex is not { } pendingIndex || _core.Commit < pendingIndex)
            return;
        _uncommittedConfigIndex = null;
        ReportConfigurationAt(_core.Commit);
    }

    // Reports nothing for an empty configuration, which a node has while it waits to be added or readmitted.
    private void ReportConfigurationAt(LogIndex commitIndex)
    {
        Configuration committedConfiguration = _core.ConfigurationAt(commitIndex);
        if (!committedConfiguration.Voters.IsEmpty)
            _host.OnMembersCommitted(committedConfiguration);
    }
}
