using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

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
    private readonly LogFormatRange _supported;
    private IReadOnlyDictionary<NodeId, LogFormatRange>? _peerFormats;
    private (LogIndex Index, LogFormat Format)? _pendingFormat;

    public LogFormatTracker(RaftStatus initialStatus, RaftCore core)
    {
        (_self, _supported) = (initialStatus.Self, initialStatus.Formats);
        Active = core.ConfigurationAt(initialStatus.Commit).Format;
        if (initialStatus.Configuration.Format != Active)
            _pendingFormat = (initialStatus.ConfigurationIndex, initialStatus.Configuration.Format);
    }

    /// <summary>The format of the last configuration that is known to be committed. It never decreases.</summary>
    public LogFormat Active { get; private set; }

    /// <summary>The newest format that this build supports.</summary>
    public LogFormat NewestSupported => _supported.Max;

    /// <summary>Returns an error if this build does not support a configuration's format; otherwise null.</summary>
    public RaftKvException? CheckSupported(Configuration configuration) => CheckSupported(configuration, _supported, _self);

    /// <summary>Returns an error if the given range does not cover a configuration's format; otherwise null.</summary>
    public static RaftKvException? CheckSupported(Configuration configuration, LogFormatRange supported, NodeId self)
    {
        // A node that waits to be added does not know the format yet.
        bool isKnown = !configuration.Voters.IsEmpty;
        return isKnown && !supported.Covers(configuration.Format) ? StopReasons.FormatNotSupported(self, configuration.Format, supported) : null;
    }

    /// <summary>Called when a new configuration takes effect.</summary>
    public void OnConfigurationChanged(ConfigurationChanged changed)
    {
        // Later configurations repeat the raised format, so keep the index of the first. If that entry is overwritten, the core first reports a
        // change back to the configuration before it.
        LogFormat format = changed.Configuration.Format;
        if (format == Active)
            _pendingFormat = null;
        else if (_pendingFormat?.Format != format)
            _pendingFormat = (changed.Index, format);
    }

    /// <summary>Passes the peers' supported formats to the core when they change.</summary>
    public void Tick(RaftCore core, ITransport transport)
    {
        IReadOnlyDictionary<NodeId, LogFormatRange> supported = transport.PeerFormats;
        if (ReferenceEquals(supported, _peerFormats))
            return;
        _peerFormats = supported;
        core.PeersSpeak(supported);
    }

    /// <summary>Activates a pending format once its entry is committed.</summary>
    public void ActivateIfCommitted(LogIndex commit, INodeObserver observer)
    {
        if (_pendingFormat is not { } next || commit < next.Index)
            return;
        (Active, _pendingFormat) = (next.Format, null);
        observer.FormatActivated(next.Format, next.Index);
    }
}
