using System.Net;
using RaftKv.Etcd;

namespace RaftKv.Cli.Settings;

/// <summary>The initial cluster that the flags describe. These flags apply only at a member's first start.</summary>
internal sealed class InitialClusterFlags
{
    private InitialClusterFlags(EtcdMember self, IReadOnlyList<EtcdMember> all)
    {
        Self = self;
        Members = all;
    }

    public EtcdMember Self { get; }

    public IReadOnlyList<EtcdMember> Members { get; }

    /// <exception cref="SettingsException">The flags contradict each other, or ask for discovery.</exception>
    public static InitialClusterFlags Read(FlagValues values)
    {
        RejectOtherMemberSources(values);
        string name = values.GetText("name");
        string[] ownUrls = AdvertisedUrlResolver.ForPeers(values);
        if (ownUrls.Length == 0)
            throw new SettingsException("--initial-advertise-peer-urls is empty; give an address, or remove the flag");
        bool isSingleMember = !values.IsSet("initial-cluster") || values.GetText("initial-cluster") == $"default={FlagTable.DefaultPeerUrls}";
        Dictionary<string, SortedSet<string>> peerUrlsByName = isSingleMember
            ? new() { [name] = new SortedSet<string>(ownUrls, StringComparer.Ordinal) }
            : ParsePeerUrlsByName(values.GetText("initial-cluster"), allowsUnnamed: values.GetText("initial-cluster-state") == "existing");
        if (!peerUrlsByName.TryGetValue(name, out SortedSet<string>? listedUrls))
            throw new SettingsException($"couldn't find local name \"{name}\" in the initial cluster configuration");
        if (peerUrlsByName.Values.SelectMany(urls => urls).CountBy(url => url).FirstOrDefault(url => url.Value > 1).Key is { } duplicateUrl)
            throw new SettingsException($"--initial-cluster has the duplicate url {duplicateUrl}; give each member a unique address");
        // A joining member is not checked, because its address was recorded when it was added.
        bool usesDefaultPeerUrls = !values.IsSet("initial-advertise-peer-urls") && listedUrls.SetEquals([FlagTable.DefaultPeerUrls]);
        if (values.GetText("initial-cluster-state") != "existing" && !usesDefaultPeerUrls)
            RequireSameResolvedAddresses(name, listedUrls, ownUrls);
        string token = values.GetText("initial-cluster-token");
        EtcdMember[] initialMembers = [.. peerUrlsByName.Select(member => CreateMember([.. member.Value], token))];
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
    private static void RejectOtherMemberSources(FlagValues values)
    {
        if (FlagTable.DiscoveryFlags().FirstOrDefault(flag => values.GetText(flag.Name).Length > 0) is { } discoveryFlag)
            throw new SettingsException($"--{discoveryFlag.Name} is not supported by this server; list the members in --initial-cluster");
        if (values.ConfigFilePath is null || values.IsSet("initial-cluster"))
            return;
        static string Normalize(string name) => string.Concat(name.Where(char.IsLetter)).ToUpperInvariant();
        foreach (string intendedFlag in FlagTable.DiscoveryFlags().Select(flag => flag.Name).Append("discovery-config").Append("initial-cluster"))
        {
            if (values.IgnoredSettings.Find(other =>
                Normalize(other.Name) == Normalize(intendedFlag)
                    || other.Name == FlagDefinition.ToEnvironmentVariableName(intendedFlag)) is ({ } name, var reason))
            {
                throw new SettingsException(
                    $"{name} would be ignored ({reason}), so the server could bootstrap a cluster with the wrong members; set initial-cluster in "
                    + $"{values.ConfigFilePath}");
            }
        }
    }

    // Compares the URLs by resolved address, because one flag may use a host name and the other an IP address. A name may have several addresses.
    private static void RequireSameResolvedAddresses(string name, IEnumerable<string> listedUrls, string[] ownUrls)
    {
        Dictionary<string, EndPoint[]> addresses = listedUrls.Union(ownUrls).ToDictionary(url => url, ResolveAddresses);
        bool SharesAddressWithAny(string url, IEnumerable<string> otherUrls) =>
            otherUrls.Any(other => addresses[other].Intersect(addresses[url]).Any());
        string missingUrlsText = string.Join(',', listedUrls.Where(url => !SharesAddressWithAny(url, ownUrls)).Select(url => $"{name}={url}"));
        if (missingUrlsText.Length == 0 && ownUrls.All(url => SharesAddressWithAny(url, listedUrls)))
            return;
        string ownUrlsText = string.Join(',', ownUrls);
        string entries = string.Join(',', listedUrls.Select(url => $"{name}={url}"));
        throw new SettingsException(missingUrlsText.Length > 0
            ? $"--initial-cluster has {missingUrlsText} but missing from --initial-advertise-peer-urls={ownUrlsText}"
            : $"--initial-advertise-peer-urls has {ownUrlsText} but missing from --initial-cluster={entries}");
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

    private static EtcdMember CreateMember(string[] peerUrls, string token) =>
        new() { Id = EtcdIds.Member(peerUrls, token), PeerUrls = peerUrls };
}
