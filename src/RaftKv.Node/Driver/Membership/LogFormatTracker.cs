using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>
/// Tracks the group's log format. Tells the core which formats the peers support, checks that this build supports the group's format, and reports
/// when a new format is permanently active.
/// </summary>
/// <remarks>
/// A format takes effect with the entry that raises it, but another leader may still overwrite that entry. Writers therefore use a new format only
/// after the entry is committed, so that no log contains an entry in a newer format than the preceding configuration allows.
/// </remarks>
internal sealed class LogFormatTracker
{
    private readonly NodeId _self;
    private readonly LogFormatRange _supportedFormats;
    private readonly Configuration _configurationAtStart;
    private IReadOnlyDictionary<NodeId, LogFormatRange>? _peerFormats;
    private (LogIndex Index, LogFormat Format)? _uncommittedFormat;

    public LogFormatTracker(RaftStatus initialStatus, RaftCore core)
    {
        (_self, _supportedFormats) = (initialStatus.Self, initialStatus.Formats);
        _configurationAtStart = initialStatus.Configuration;
        ActiveFormat = core.ConfigurationAt(initialStatus.Commit).Format;
        if (initialStatus.Configuration.Format != ActiveFormat)
            _uncommittedFormat = (initialStatus.ConfigurationIndex, initialStatus.Configuration.Format);
    }

    /// <summary>The format of the last configuration that is known to be committed. It never decreases.</summary>
    public LogFormat ActiveFormat { get; private set; }

    /// <summary>The newest format that this build supports.</summary>
    public LogFormat NewestSupportedFormat => _supportedFormats.Max;

    /// <summary>Returns an error if this build does not support a configuration's format; otherwise null.</summary>
    public RaftKvException? FindUnsupportedFormatError(Configuration configuration)
    {
        RaftKvException? error = FindUnsupportedFormatError(configuration, _supportedFormats, _self);
        // A member that catches up also receives formats that the group has left behind.
        return error is null || ReferenceEquals(configuration, _configurationAtStart)
            ? error
            : NodeErrorFactory.EntryFormatNotSupported(_self, configuration.Format, _supportedFormats);
    }

    /// <summary>Returns an error if the given range does not cover a configuration's format; otherwise null.</summary>
    public static RaftKvException? FindUnsupportedFormatError(Configuration configuration, LogFormatRange supportedFormats, NodeId self) =>
        StartPolicy.PlanFormat(configuration, supportedFormats).IsRefusal
            ? NodeErrorFactory.FormatNotSupported(self, configuration.Format, supportedFormats)
            : null;

    /// <summary>Called when a new configuration takes effect.</summary>
    public void OnConfigurationChanged(ConfigurationChanged change)
    {
        // Later configurations repeat the raised format, so keep the index of the first. If that entry is overwritten, the core first reports a
        // change back to the configuration before it.
        LogFormat format = change.Configuration.Format;
        if (format == ActiveFormat)
            _uncommittedFormat = null;
        else if (_uncommittedFormat?.Format != format)
            _uncommittedFormat = (change.Index, format);
    }

    /// <summary>Passes the peers' supported formats to the core when they change.</summary>
    public void Tick(RaftCore core, ITransport transport)
    {
        IReadOnlyDictionary<NodeId, LogFormatRange> peerFormats = transport.PeerFormats;
        if (ReferenceEquals(peerFormats, _peerFormats))
            return;
        _peerFormats = peerFormats;
        core.PeersSpeak(peerFormats);
    }

    /// <summary>Activates a pending format once its entry is committed.</summary>
    public void ActivateIfCommitted(LogIndex commitIndex, INodeObserver observer)
    {
        if (_uncommittedFormat is not { } pendingFormat || commitIndex < pendingFormat.Index)
            return;
        (ActiveFormat, _uncommittedFormat) = (pendingFormat.Format, null);
        observer.FormatActivated(pendingFormat.Format, pendingFormat.Index);
    }
}
