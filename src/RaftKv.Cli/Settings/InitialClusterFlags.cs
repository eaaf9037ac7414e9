using System.Net;
using RaftKv.Etcd;

namespace RaftKv.Cli.Settings;

/// <summary>The initial cluster that the flags describe. These flags apply only at a member's first start.</summary>
internal sealed class InitialClusterFlags
{
    private InitialClusterFlags(EtcdMember self, IReadOnlyList<EtcdMember> members)
    {
        Self = self;
        Members = members;
    }

    public EtcdMember Self { get; }

    public IReadOnlyList<EtcdMember> Members { get; }

    /// <exception cref="SettingsException">The flags contradict each other, or ask for discovery.</exception>
    public static InitialClusterFlags Read(FlagValues flags)
    {
        RejectOtherMemberSources(flags);
        string name = flags.GetText("name");
        string[] advertisedUrls = AdvertisedUrlResolver.ForPeers(flags);
        if (advertisedUrls.Length == 0)
            throw new SettingsException("--initial-advertise-peer-urls is empty; give an address, or remove the flag");
        bool isSingleMember = !flags.IsSet("initial-cluster") || flags.GetText("initial-cluster") == $"default={FlagTable.DefaultPeerUrls}";
        Dictionary<string, SortedSet<string>> peerUrlsByName = isSingleMember
            ? new() { [name] = new SortedSet<string>(advertisedUrls, StringComparer.Ordinal) }
            : ParsePeerUrlsByName(flags.GetText("initial-cluster"), allowsUnnamed: flags.GetText("initial-cluster-state") == "existing");
        if (!peerUrlsByName.TryGetValue(name, out SortedSet<string>? listedUrls))
            throw new SettingsException($"couldn't find local name \"{name}\" in the initial cluster configuration");
        if (peerUrlsByName.Values.SelectMany(urls => urls).CountBy(url => url).FirstOrDefault(url => url.Value > 1).Key is { } duplicateUrl)
            throw new SettingsException($"--initial-cluster has the duplicate url {duplicateUrl}; give each member a unique address");
        // A joining member is not checked, because its address was recorded when it was added.
        bool usesDefaultPeerUrls = !flags.IsSet("initial-advertise-peer-urls") && listedUrls.SetEquals([FlagTable.DefaultPeerUrls]);
        if (flags.GetText("initial-cluster-state") != "existing" && !usesDefaultPeerUrls)
            RequireSameResolvedAddresses(name, listedUrls, advertisedUrls);
        string clusterToken = flags.GetText("initial-cluster-token");
        EtcdMember[] initialMembers = [.. peerUrlsByName.Select(member => CreateMember([.. member.Value], clusterToken))];
        return new InitialClusterFlags(initialMembers.First(member => member.PeerUrls.SequenceEqual(listedUrls)), initialMembers);
    }

    /// <summary>Reads members with their addresses, written as <c>name=url,name=url</c>.</summary>
    /// <param name="text">The text.</param>
    /// <param name="allowsUnnamed">Whether <c>=url</c> is valid. <c>etcdctl member add</c> prints that for a member that has not started yet.</param>
    /// <exception cref="SettingsException">The text is malformed.</exception>
    public static Dictionary<string, SortedSet<string>> ParsePeerUrlsByName(string text, bool allowsUnnamed = false)
    {
        Dictionary<string, SortedSet<string>> peerUrlsByName = [];
        foreach (string part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            int separatorIndex = part.IndexOf('=', StringComparison.Ordinal);
            if (separatorIndex < (allowsUnnamed ? 0 : 1) || separatorIndex == part.Length - 1
                || EtcdUrlParser.FindUrlListError(part[(separatorIndex + 1)..]) is not null)
                throw new SettingsException($"error setting up initial cluster: \"{part}\" is not of the form name=http://host:port");
            string name = separatorIndex > 0 ? part[..separatorIndex] : part;
            if (!peerUrlsByName.TryGetValue(name, out SortedSet<string>? urls))
                peerUrlsByName.Add(name, urls = new SortedSet<string>(StringComparer.Ordinal));
            urls.Add(part[(separatorIndex + 1)..].TrimEnd('/'));
        }
        return peerUrlsByName;
    }

    // Rejects other sources of the initial members, such as discovery. If they were ignored, each member would bootstrap a cluster of its own.
    private static void RejectOtherMemberSources(FlagValues flags)
    {
        if (FlagTable.DiscoveryFlags().FirstOrDefault(flag => flags.GetText(flag.Name).Length > 0) is { } discoveryFlag)
            throw new SettingsException($"--{discoveryFlag.Name} is not supported by this server; list the members in --initial-cluster");
        if (flags.ConfigFilePath is null || flags.IsSet("initial-cluster"))
            return;
        static string Normalize(string name) => string.Concat(name.Where(char.IsLetter)).ToUpperInvariant();
        foreach (string intendedFlag in FlagTable.DiscoveryFlags().Select(flag => flag.Name).Append("discovery-config").Append("initial-cluster"))
        {
            if (flags.IgnoredSettings.Find(other =>
                Normalize(other.Name) == Normalize(intendedFlag)
                    || other.Name == FlagDefinition.ToEnvironmentVariableName(intendedFlag)) is ({ } name, var reason))
            {
                throw new SettingsException(
                    $"{name} would be ignored ({reason}), so the server could bootstrap a cluster with the wrong members; set initial-cluster in "
                    + $"{flags.ConfigFilePath}");
            }
        }
    }

    // Compares the URLs by resolved address, because one flag may use a host name and the other an IP address. A name may have several addresses.
    private static void RequireSameResolvedAddresses(string name, IEnumerable<string> listedUrls, string[] advertisedUrls)
    {
        Dictionary<string, EndPoint[]> addresses = listedUrls.Union(advertisedUrls).ToDictionary(url => url, ResolveAddresses);
        bool SharesAddressWithAny(string url, IEnumerable<string> otherUrls) =>
            otherUrls.Any(other => addresses[other].Intersect(addresses[url]).Any());
        string missingUrlsText = string.Join(',', listedUrls.Where(url => !SharesAddressWithAny(url, advertisedUrls)).Select(url => $"{name}={url}"));
        if (missingUrlsText.Length == 0 && advertisedUrls.All(url => SharesAddressWithAny(url, listedUrls)))
            return;
        string advertisedUrlsText = string.Join(',', advertisedUrls);
        string listedUrlsText = string.Join(',', listedUrls.Select(url => $"{name}={url}"));
        throw new SettingsException(missingUrlsText.Length > 0
            ? $"--initial-cluster has {missingUrlsText} but missing from --initial-advertise-peer-urls={advertisedUrlsText}"
            : $"--initial-advertise-peer-urls has {advertisedUrlsText} but missing from --initial-cluster={listedUrlsText}");
    }

    private static EndPoint[] ResolveAddresses(string url)
    {
        EndPoint endPoint = EtcdUrlParser.ToDialAddress(url);
        if (endPoint is not DnsEndPoint dnsEndPoint)
            return [endPoint];
        try
        {
            return [endPoint, .. Dns.GetHostAddresses(dnsEndPoint.Host).Select(address => new IPEndPoint(address, dnsEndPoint.Port))];
        }
        catch (System.Net.Sockets.SocketException)
        {
            // A name that cannot be resolved now is compared as it is written.
            return [endPoint];
        }
    }

    private static EtcdMember CreateMember(string[] peerUrls, string clusterToken) =>
        new() { Id = EtcdIds.Member(peerUrls, clusterToken), PeerUrls = peerUrls };
}
