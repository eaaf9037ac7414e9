using System.Net;
using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Validates <see cref="RaftNodeOptions"/> before anything is touched, with one sentence for each mistake.</summary>
internal static class NodeOptionsValidator
{
    // Rounding and clock drift take four ticks off the election timeout, so a shorter one leaves no usable lease.
    private const int ElectionTicksMinForLeases = 6;

    private const int ClusterIdLengthMax = 64;
    private const int VotersMax = 9;
    private const int SecretLengthMin = 16;

    /// <summary>Throws an exception that lists all mistakes, if there are any.</summary>
    /// <param name="options">The options.</param>
    /// <param name="isOffline">Whether the caller only writes a directory. It accepts no connections, and so needs no credentials.</param>
    /// <exception cref="RaftKvException">At least one option is wrong; the message has one sentence for each.</exception>
    public static void ThrowIfInvalid(RaftNodeOptions options, bool isOffline = false)
    {
        ArgumentNullException.ThrowIfNull(options);
        IReadOnlyList<string> errors = FindErrors(options, isOffline);
        if (errors.Count > 0)
        {
            throw new RaftKvException(string.Join(' ', errors), WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        }
    }

    /// <summary>One sentence for each mistake.</summary>
    public static IReadOnlyList<string> FindErrors(RaftNodeOptions options, bool isOffline = false) =>
        [.. options.SectionParser.Errors, .. IdentityErrors(options), .. NetworkOptionErrors(options), .. AddressErrors(options),
            .. DiscoveryOptionErrors(options),
            .. OptionsPropertyTable<RaftNodeOptions>.FindErrors(options), .. TimingErrors(options), .. LimitErrors(options),
            .. SecretErrors(options, isOffline)];

    /// <summary>Whether a text is a valid cluster name.</summary>
    public static bool IsValidClusterId(string? text) =>
        !string.IsNullOrEmpty(text) && text.Length <= ClusterIdLengthMax && text.All(c => c is > ' ' and <= '~');

    /// <summary>Returns one sentence for each mistake in the locations of the data and the log.</summary>
    public static IEnumerable<string> DirectoryOptionErrors(RaftNodeOptions options)
    {
        if (string.IsNullOrWhiteSpace(options.DataDirectory) == (options.Storage is null))
            yield return "Set exactly one of DataDirectory and Storage.";
        else if (options.LogDirectory is { } logDirectory && !IsValidLogDirectory(logDirectory, options.DataDirectory))
            yield return "LogDirectory must be a directory that is separate from DataDirectory, or be left out.";
        if (LocalPathValidator.FindErrorUnlessExists(nameof(options.DataDirectory), options.DataDirectory) is { } dataDirectoryError)
            yield return dataDirectoryError;
        if (LocalPathValidator.FindErrorUnlessExists(nameof(options.LogDirectory), options.LogDirectory) is { } logDirectoryError)
            yield return logDirectoryError;
    }

    private static bool IsValidLogDirectory(string logDirectory, string? dataDirectory)
    {
        if (string.IsNullOrWhiteSpace(logDirectory) || logDirectory.Contains('\0', StringComparison.Ordinal))
            return false;
        return string.IsNullOrWhiteSpace(dataDirectory) || dataDirectory.Contains('\0', StringComparison.Ordinal)
            || Path.GetRelativePath(dataDirectory, logDirectory)
                .Split(Path.DirectorySeparatorChar)[0] is not ("." or DataDirectoryNames.StoreFolder or DataDirectoryNames.GroupsFolder);
    }

    private static IEnumerable<string> IdentityErrors(RaftNodeOptions options)
    {
        if (options.NodeId.Value < 1)
            yield return $"NodeId is {options.NodeId}, but a member ID must be 1 or more.";
        if (!IsValidClusterId(options.ClusterId))
            yield return $"ClusterId must be 1 to {ClusterIdLengthMax} printable ASCII characters without spaces.";
        if (options.Members.Count > 0 && !options.Members.ContainsKey(options.NodeId))
            yield return $"Members does not contain this node's own ID, {options.NodeId}.";
        if (options.Members.Count > 0 && options.WaitsToJoin && !options.UsesDiscovery)
        {
            string joinOptionName = options.JoinThrough is null ? nameof(options.JoinsExisting) : nameof(options.JoinThrough);
            yield return $"Members and {joinOptionName} are both set. "
                + $"Set only one: Members bootstraps a new cluster, and {joinOptionName} joins an existing cluster.";
        }
        foreach ((NodeId id, EndPoint address) in options.Members.OrderBy(pair => pair.Key.Value))
        {
            if (id.Value < 1)
                yield return $"Members contains {id}, but a member ID must be 1 or more.";
            if (address is not (IPEndPoint or DnsEndPoint) || !MemberEndPoint.IsValid(address))
                yield return $"The address of member {id} must be an IPEndPoint or a DnsEndPoint.";
        }
        foreach (IGrouping<EndPoint, NodeId> membersAtAddress in options.Members.Where(pair => pair.Value is not null)
            .GroupBy(pair => pair.Value, pair => pair.Key).Where(members => members.Count() > 1))
        {
            yield return $"Members {string.Join(" and ", membersAtAddress.Order())} have the same address, {membersAtAddress.Key}, but each needs "
                + "its own.";
        }
    }

    private static IEnumerable<string> NetworkOptionErrors(RaftNodeOptions options)
    {
        foreach (string error in DirectoryOptionErrors(options))
            yield return error;
        if (options.Listen is not null && options.ListenSocket is not null)
            yield return "Set at most one of Listen and ListenSocket.";
        bool hasTransport = options.Listen is not null || options.ListenSocket is not null || options.OpenTransport is not null;
        bool acceptsConnections = hasTransport || options.Connections is not null;
        if (options.Connections is not null && (hasTransport || options.AlternativeAddresses is not null))
        {
            yield return "The option Connections replaces TCP and conflicts with other transport options: leave Listen, ListenSocket, "
                + "AlternativeAddresses and OpenTransport out.";
        }
        if (options.Connections is not null && options.JoinThrough is not null && options.Address is null)
            yield return "A node that joins a cluster with the option Connections needs Address, so that the members can reach it.";
        if (options.OpenTransport is not null && (options.Listen is not null || options.ListenSocket is not null))
            yield return "OpenTransport cannot be combined with Listen or ListenSocket, because a custom transport opens its own sockets.";
        if (options.OpenTransport is not null && options.JoinThrough is not null)
            yield return CustomTransportConflict(nameof(options.JoinThrough), "JoinsExisting and add the member with AddAsync");
        if (options.WaitsToJoin && !acceptsConnections && !options.UsesDiscovery)
            yield return "A node that joins a cluster needs Listen or ListenSocket, so that the members can reach it.";
        if (options.JoinThrough is { } joinAddress && !MemberEndPoint.IsValid(joinAddress))
            yield return "JoinThrough must be an IPEndPoint or a DnsEndPoint.";
        if (options.Address is { } address && !MemberEndPoint.IsValid(address))
            yield return "Address must be an IPEndPoint or a DnsEndPoint.";
        if (options.JoinThrough is not null && options.Address is null && (options.Listen ?? ListenSocketEndPoint(options)) is { } listenAddress
            && (listenAddress.Address.Equals(IPAddress.Any) || listenAddress.Address.Equals(IPAddress.IPv6Any)))
        {
            yield return $"A node that listens on {listenAddress} and joins a cluster needs Address, so that the members can reach it.";
        }
        if (options.Members.Count > 1 && !acceptsConnections)
            yield return "A node with other members needs Listen or ListenSocket, so that they can reach it.";
        if (options.AlsoListen is not [] && (options.AlsoListen is null || (options.Listen is null && options.ListenSocket is null)))
            yield return "AlsoListen needs Listen or ListenSocket, and must not be null.";
        if (options.TimeProvider is null)
            yield return "TimeProvider must not be null.";
    }

    private static IEnumerable<string> SecretErrors(RaftNodeOptions options, bool isOffline)
    {
        if (options.SharedSecret is { Length: < SecretLengthMin })
            yield return $"SharedSecret must have {SecretLengthMin} characters or more. Generate a secret with 'openssl rand -hex 32'.";
        else if (options.PreviousSharedSecret is { } previousSecret && (options.SharedSecret is null || previousSecret.Length < SecretLengthMin))
            yield return $"PreviousSharedSecret needs SharedSecret, and must have {SecretLengthMin} characters or more.";
        else if (!isOffline && MemberAccessValidator.FindError(options) is { } accessError)
            yield return accessError;
    }

    // Rejects member addresses such as 0.0.0.0, which is only for listening. A member that dials it reaches its own machine.
    private static IEnumerable<string> AddressErrors(RaftNodeOptions options)
    {
        const string ExpectedAddressText = "an address that other machines can connect to, such as 10.0.0.1:7001. To bind all interfaces, set Listen";
        if (options.Connections is not null || options.OpenTransport is not null)
            yield break;
        if (options.Address is IPEndPoint or DnsEndPoint && !AddressParser.IsConnectable(options.Address))
            yield return $"Address is {MemberEndPoint.ToText(options.Address)}, but must be {ExpectedAddressText}.";
        if (options.JoinThrough is IPEndPoint or DnsEndPoint && !AddressParser.IsConnectable(options.JoinThrough))
            yield return $"JoinThrough is {MemberEndPoint.ToText(options.JoinThrough)}, but must be the address and port of a running member.";
        EndPoint[] memberAddresses = [.. options.Members.Values.Where(static address => address is IPEndPoint or DnsEndPoint)];
        if (Array.Find(memberAddresses, static address => !AddressParser.IsConnectable(address)) is { } wildcard
            && !new Discovery.StaticPeerSource([.. memberAddresses.Where(AddressParser.IsConnectable)]).AreAllLoopback)
        {
            yield return $"Members contains {MemberEndPoint.ToText(wildcard)}, but each entry must be {ExpectedAddressText}.";
        }
    }

    private static IEnumerable<string> DiscoveryOptionErrors(RaftNodeOptions options)
    {
        if (options.Voters is < 1 or > VotersMax || options.Voters % 2 == 0)
            yield return $"Voters is {options.Voters}, but must be an odd number from 1 to {VotersMax}.";
        if (options.Zone is not null && !IsValidClusterId(options.Zone))
            yield return $"Zone must be 1 to {ClusterIdLengthMax} printable ASCII characters without spaces, or be left out.";
        if (!options.UsesDiscovery)
        {
            if (!options.MayFound)
                yield return "MayFound can be turned off only with Peers. Without Peers, set JoinsExisting or JoinThrough instead.";
            yield break;
        }

        string discoveryOptionName = options.Peers is null ? nameof(options.PeerSource) : nameof(options.Peers);
        if (options.OpenTransport is not null)
        {
            yield return CustomTransportConflict(discoveryOptionName, "NodeId and Members");
            yield break;
        }
        (bool IsSet, string Name)[] conflictingOptions =
        [
            (options.Peers is not null && options.PeerSource is not null, nameof(options.PeerSource)),
            (options.Members.Count > 0, nameof(options.Members)),
            (options.NodeId.Value != 1, nameof(options.NodeId)),
            (options.JoinsExisting, nameof(options.JoinsExisting)),
            (options.JoinThrough is not null, nameof(options.JoinThrough)),
            (options.QuiesceTicks != 0, nameof(options.QuiesceTicks)),
        ];
        foreach ((_, string conflictingOption) in conflictingOptions.Where(static conflictingOption => conflictingOption.IsSet))
            yield return $"{discoveryOptionName} finds the members and their IDs automatically over TCP, so it conflicts with {conflictingOption}: "
                + $"leave {conflictingOption} out.";

        IPEndPoint? listenAddress = options.Listen ?? ListenSocketEndPoint(options);
        if (options.Peers is not null && options.ParsedPeers is null)
        {
            yield return $"Peers is '{SecretRedactor.Redact($"{options.Peers}")}', but must be names or addresses with ports, such as "
                + "orders.shop.svc:7001 or [fd00::1]:7001.";
        }
        else if (options.Peers is null && listenAddress is null && options.Connections is null)
            yield return "PeerSource needs Listen or ListenSocket, so that the other replicas can reach this one.";
    }

    private static string CustomTransportConflict(string option, string replacement) =>
        $"{option} cannot be combined with OpenTransport, because it contacts addresses, and an ITransport reaches only members with known IDs. "
        + $"Implement IConnectionProvider and set Connections instead of OpenTransport, or replace {option} with {replacement}.";

    private static IPEndPoint? ListenSocketEndPoint(RaftNodeOptions options) => options.ListenSocket?.LocalEndPoint as IPEndPoint;

    private static IEnumerable<string> TimingErrors(RaftNodeOptions options)
    {
        if (options.ElectionTicks <= options.HeartbeatTicks || options.ElectionTicks > 10_000)
            yield return $"ElectionTicks is {options.ElectionTicks}, but must be more than HeartbeatTicks and at most 10,000.";
        if (options.LeaseReads && options.ElectionTicks < ElectionTicksMinForLeases)
            yield return $"ElectionTicks is {options.ElectionTicks}, but LeaseReads needs {ElectionTicksMinForLeases} or more to hold a lease.";
        if (options.RequestTimeout < options.TickInterval || options.RequestTimeout > TimeSpan.FromHours(1))
            yield return $"RequestTimeout is {options.RequestTimeout}, but must be at least TickInterval and at most one hour.";
    }

    private static IEnumerable<string> LimitErrors(RaftNodeOptions options)
    {
        if (options.FormatMin < 1 || options.FormatMax < options.FormatMin || options.FormatMax > LogFormat.NumberMax)
        {
            yield return $"FormatMin is {options.FormatMin} and FormatMax {options.FormatMax}, but they must be a range within 1 to "
                + $"{LogFormat.NumberMax}.";
        }
        int peerCount = Math.Max(0, options.Members.Count - 1);
        if (MemoryBudget.MinimumBytes(options.PayloadBytesMax, peerCount) is var memoryBytesMin && options.MemoryBytesMax < memoryBytesMin)
        {
            yield return $"MemoryBytesMax is {options.MemoryBytesMax}, but must be at least {memoryBytesMin} for payloads of "
                + $"{options.PayloadBytesMax} bytes and {peerCount} other members.";
        }
    }
}
