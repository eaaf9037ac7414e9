using System.ComponentModel;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Discovery;
using RaftKv.Node.Persistence;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// The options of a <see cref="RaftNode"/> or a <see cref="NodeHost"/>. With only <see cref="MemberOptionsBase.DataDirectory"/> set, the node is the
/// sole member of its cluster.
/// </summary>
/// <remarks>
/// A <see cref="NodeHost"/> limits the number of requests for each group, and <see cref="MemberOptionsBase.MemoryBytesMax"/> for all groups together.
/// A group that is stuck leaves capacity for the others.
/// </remarks>
public sealed class RaftNodeOptions : NodeOptionsBase
{
    private readonly LogFormatRange? _supportedLogFormats;
    private bool _ignoresPeersSetting;
    private IReadOnlyDictionary<NodeId, EndPoint> _members = new Dictionary<NodeId, EndPoint>();

    /// <summary>This member's ID within the cluster.</summary>
    /// <value>1 or more; default 1. Never reuse an ID for another member. Leave it out with <see cref="MemberOptionsBase.Peers"/>.</value>
    public NodeId NodeId { get; set; } = new(1);

    /// <summary>The cluster's name. A node rejects directories and connections of any other cluster.</summary>
    /// <value>1 to 64 printable ASCII characters; default <c>raftkv</c>.</value>
    /// <remarks>Clusters with the same name are distinguished by a random identity that each gets at bootstrap.</remarks>
    public string ClusterId { get; set; } = "raftkv";

    /// <summary>
    /// The address to listen on for other members. Port 0 takes any free port. <c>0.0.0.0</c> and <c>[::]</c> accept both IPv4 and IPv6.
    /// </summary>
    /// <value>
    /// Default null: no socket is opened, which works only for a sole member. An address other than loopback needs
    /// <see cref="MemberOptionsBase.SharedSecret"/> or <see cref="MemberOptionsBase.Certificates"/>.
    /// </value>
    public IPEndPoint? Listen { get; set; }

    /// <summary>Additional addresses to listen on. Needs <see cref="Listen"/> or <see cref="MemberOptionsBase.ListenSocket"/>.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; set; } = [];

    /// <summary>The initial voters, including this node. Each address is an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</summary>
    /// <value>Default empty: this node is the only member. Give all members the same IDs.</value>
    /// <remarks>
    /// This list bootstraps the cluster. Afterwards, the members that are recorded in the data directory apply, with the changes made through
    /// <see cref="RaftNode.Members"/>. An address from this list is used only if none is recorded. A <see cref="NodeHost"/> also tries
    /// it if the recorded ones fail.
    /// <para>
    /// Keep the list unchanged until you first add or remove a member; after that it is ignored. If at least half of the listed members are not
    /// recorded, the start fails with <see cref="RaftKvError.WrongDirectory"/>, because they could bootstrap a second cluster. That happens if each
    /// replica first ran as a single node. If fewer than half are missing, they are logged (event 13) and you must add them.
    /// </para>
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The configuration binder cannot convert these keys and sets null here, which must not overwrite what MembersSection has read.
        set => _members = value ?? _members;
    }

    /// <summary>
    /// The address of any member of an existing cluster. This node requests to be added through it, as with <see cref="ClusterMembers.AddAsync"/>,
    /// and retries until it succeeds. Implies <see cref="MemberOptionsBase.JoinsExisting"/>.
    /// </summary>
    /// <value>
    /// Default null. An <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>. It has no effect once the node is a member, so it can stay set.
    /// </value>
    /// <remarks>
    /// The cluster accepts any node with the same cluster name and secret. With <see cref="MemberOptionsBase.Certificates"/>, the node's certificate
    /// must also name the cluster and its ID. The log has the reason for a rejection.
    /// </remarks>
    public EndPoint? JoinThrough { get; set; }

    /// <summary>
    /// The address that this node advertises with <see cref="JoinThrough"/> or <see cref="MemberOptionsBase.Peers"/>. Set it if the other members
    /// cannot reach the node at its local address.
    /// </summary>
    /// <value>
    /// Default null: the listen address. With <see cref="JoinThrough"/>, that must be a specific address and not <see cref="IPAddress.Any"/>.
    /// </value>
    public EndPoint? Address { get; set; }

    /// <summary>The factory for the node's loggers.</summary>
    /// <value>Default null: nothing is logged.</value>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Validates the options, as a start does. It changes nothing.</summary>
    /// <returns>One message for each mistake, with the names of the options. Empty if the options are valid.</returns>
    public IReadOnlyList<string> FindMistakes() => NodeOptionsValidator.FindErrors(this);

    /// <summary>Returns the clock that a node with these options uses. It works before the node is started.</summary>
    /// <returns>
    /// <see cref="MemberOptionsBase.TimeProvider"/>. The system provider is replaced by one that counts the time that the machine sleeps, and whose
    /// timers do not need the thread pool.
    /// </returns>
    public TimeProvider GetClock() => TimerThreadTimeProvider.ReplaceIfSystemClock(TimeProvider);

    /// <summary>Whether a node with an empty directory starts without a configuration and waits to be added.</summary>
    internal bool WaitsToJoin => JoinsExisting || JoinThrough is not null || UsesDiscovery;

    /// <summary>Whether membership is automatic.</summary>
    internal bool UsesDiscovery => !_ignoresPeersSetting && (Peers is not null || PeerSource is not null);

    /// <summary>The parsed <see cref="MemberOptionsBase.Peers"/>, or null if it is not set or is invalid.</summary>
    internal StaticPeerSource? ParsedPeers => Peers is null ? null : StaticPeerSource.Parse(Peers);

    /// <summary>Returns a copy for a node to keep, because the caller may change these options after they were validated.</summary>
    internal RaftNodeOptions Copy() => (RaftNodeOptions)MemberwiseClone();

    /// <summary>Returns a copy that ignores <see cref="MemberOptionsBase.Peers"/>, for a standalone store.</summary>
    internal RaftNodeOptions WithoutDiscovery()
    {
        RaftNodeOptions copy = Copy();
        copy._ignoresPeersSetting = true;
        return copy;
    }

    /// <summary>Returns a copy with the member ID that is stored in the directory.</summary>
    internal RaftNodeOptions WithNodeId(NodeId member)
    {
        RaftNodeOptions copy = Copy();
        copy.NodeId = member;
        return copy;
    }

    /// <summary>The connection idle timeout. It is at least two election timeouts, because users raise those where pauses are long.</summary>
    internal TimeSpan ConnectionIdleTimeout =>
        TimeSpan.FromTicks(Math.Max(TcpTransportOptions.SilenceTimeoutDefault.Ticks, 2 * ElectionTicks * TickInterval.Ticks));

    /// <summary>The log formats that this build supports.</summary>
    internal LogFormatRange SupportedLogFormats { get =>
        _supportedLogFormats ?? LibraryFormatVersions.CombineWithMachineFormats(FormatMin, FormatMax); init => _supportedLogFormats = value; }

    /// <summary>How many members vote if membership is automatic, and otherwise 0.</summary>
    internal int AutomaticVoterCount { get => UsesDiscovery ? Voters : field; init; }

    /// <inheritdoc cref="Driver.NodeDriverOptions.ReleaseEntriesMin"/>
    internal long ReleaseEntriesMin { get; init; } = Driver.NodeDriverOptions.ReleaseEntriesMinDefault;

    /// <inheritdoc cref="Driver.INodeTestHooks"/>
    internal Driver.INodeTestHooks? TestHooks { get; init; }

    /// <summary>The pod ordinal of a simulated member, which has no host name to read it from.</summary>
    internal int? PodOrdinal { get; init; }

    /// <summary>Recognizes and opens key-value stores, to force a new cluster. Null if the caller does not know them.</summary>
    internal IStoreRecovery? StoreRecovery { get; set; }

    /// <inheritdoc cref="Start.NewStoreChecks"/>
    internal Start.NewStoreChecks NewStoreChecks { get; set; } = new();

    /// <inheritdoc cref="Start.NewStoreChecks.ReasonToExpectMembers"/>
    internal string? ReasonToExpectMembers => NewStoreChecks.ReasonToExpectMembers ?? SectionParser.BlankListReason;

    /// <summary>Returns the configured member IDs, or only this member's if none are configured.</summary>
    internal NodeId[] ConfiguredMembersOrSelf() => Members.Count > 0 ? [.. Members.Keys] : [NodeId];

    /// <summary>Binds <see cref="NodeId"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; set => NodeId = SectionParser.ReadNodeId(value, NodeId); }

    /// <summary>Binds <see cref="Listen"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; set => Listen = SectionParser.ReadListenAddress(value, Listen); }

    /// <summary>Reports an error if <see cref="AlsoListen"/> is set in configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; set => SectionParser.RecordError(value); }

    /// <summary>Binds <see cref="Members"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Members))]
    public IConfigurationSection? MembersSection { get => null; set => _members = SectionParser.ReadMembers(value, _members); }

    /// <summary>Binds <see cref="JoinThrough"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(JoinThrough))]
    public IConfigurationSection? JoinThroughSection { get => null; set => JoinThrough = SectionParser.ReadAddress(value, JoinThrough); }

    /// <summary>Binds <see cref="Address"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Address))]
    public IConfigurationSection? AddressSection { get => null; set => Address = SectionParser.ReadAddress(value, Address); }
}
