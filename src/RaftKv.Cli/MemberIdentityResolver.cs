using System.Net;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Cli;

/// <summary>
/// Determines a member's identity. It comes from the data directory, from the bootstrap flags, or from the cluster that the member was added to.
/// </summary>
internal static class MemberIdentityResolver
{
    private const int ForceNewClusterCountMax = 99;

    // The cluster names that the store uses. Every cluster starts with the first name, and each force-new-cluster switches to the next name. Clusters
    // are distinguished by their member IDs, which are derived from the peer URLs and the token.
    private static readonly string[] CandidateClusterNames =
        ["etcd", .. Enumerable.Range(1, ForceNewClusterCountMax).Select(generation => $"etcd-{generation}")];

    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The store's cluster name until the first force-new-cluster.</summary>
    public static string InitialClusterName => CandidateClusterNames[0];

    /// <exception cref="SettingsException">The member was not added to the cluster, or no member of the cluster was reachable.</exception>
    public static async Task<MemberIdentity> ResolveAsync(ServerSettings settings, ICertificateSource? certificates)
    {
        if (MemberIdentityFile.Read(settings.DataDirectory) is { } existingIdentity)
        {
            return settings.ForcesNewCluster || existingIdentity.NextStoreName is not null
                ? ForceNewCluster(settings.DataDirectory, settings.WalDirectory, existingIdentity, keepsRevisions: settings.ForcesNewCluster)
                : existingIdentity;
        }
        MemberIdentity identity = settings.JoinsExistingCluster
            ? await QueryPeersForIdentityAsync(settings, certificates).ConfigureAwait(false)
            : CreateBootstrapIdentity(settings);
        MemberIdentityFile.Write(settings.DataDirectory, identity);
        return identity;
    }

    // Turns this member into a one-member cluster. The cluster gets a new name, so that the old members cannot disturb it. If this is interrupted,
    // the next start completes it.
    public static MemberIdentity ForceNewCluster(string dataDirectory, string? logDirectory, MemberIdentity existingIdentity, bool keepsRevisions)
    {
        string nextClusterName = existingIdentity.NextStoreName
            ?? CandidateClusterNames.ElementAtOrDefault(Array.IndexOf(CandidateClusterNames, existingIdentity.StoreName) + 1)
            ?? throw new SettingsException(
                $"a new cluster was already forced {ForceNewClusterCountMax} times, which is the limit; restore a backup instead");
        // Check before recording NextStoreName. Otherwise the next start would complete an operation that was refused.
        string storePath = DataDirectoryLayout.StorePath(dataDirectory);
        DataDirectoryLayoutMigrator.RequireMemberStopped(storePath);
        KeyValueStoreOptions options = new()
        {
            DataDirectory = storePath,
            LogDirectory = WalDirectoryLocator.FindForStoppedMember(storePath, logDirectory),
        };
        MemberIdentityFile.Write(dataDirectory, existingIdentity with { NextStoreName = nextClusterName });
        try
        {
            if (keepsRevisions)
                StoreRecovery.ForceNewClusterKeepingRevisions(storePath, options.LogDirectory, nextClusterName);
            else
                StoreRecovery.ForceNewCluster(options, nextClusterName);
        }
        catch (RaftKvException e) when (existingIdentity.NextStoreName is not null && e.Error == RaftKvError.InvalidOptions)
        {
            // An interrupted run already renamed the store, and only the identity file is out of date.
        }
        MemberIdentity newIdentity = existingIdentity with { StoreName = nextClusterName, NextStoreName = null };
        MemberIdentityFile.Write(dataDirectory, newIdentity);
        return newIdentity;
    }

    private static MemberIdentity CreateBootstrapIdentity(ServerSettings settings) => new(
        InitialClusterName,
        settings.InitialCluster.Self.NodeId.Value,
        false,
        settings.InitialCluster.Members.ToDictionary(
            member => member.NodeId.Value, member => MemberEndPoint.Format(EtcdUrlParser.ToDialAddress(member.PeerUrls[0]))))
    {
        FounderUrls = settings.InitialCluster.Members.ToDictionary(member => member.Id, member => member.PeerUrls.ToArray()),
    };

    private static async Task<MemberIdentity> QueryPeersForIdentityAsync(ServerSettings settings, ICertificateSource? certificates)
    {
        settings.PeerUrlResolver.AddFallbackUrls(settings.InitialCluster.Members);
        List<string> failures = [];
        bool gotResponse = false;
        foreach (string url in settings.InitialCluster.Members.Where(member => member != settings.InitialCluster.Self)
            .SelectMany(member => member.PeerUrls))
        {
            using CancellationTokenSource timeout = new(LookupTimeout, TimeProvider.System);
            try
            {
                // Try each of this member's peer URLs, because the cluster records only the first URL that was passed to "member add".
                foreach (EndPoint ownAddress in settings.InitialCluster.Self.PeerUrls.Select(EtcdUrlParser.ToDialAddress))
                {
                    (string clusterName, NodeId? assignedNodeId) = await QueryClusterNameAndOwnIdAsync(
                        EtcdUrlParser.ToDialAddress(url), ownAddress, certificates, timeout.Token).ConfigureAwait(false);
                    if (assignedNodeId is { } ownNodeId)
                        return new MemberIdentity(clusterName, ownNodeId.Value, true, []);
                }
                gotResponse = true;
            }
            catch (RaftKvException e)
            {
                failures.Add(e.Message);
            }
        }
        throw new SettingsException(gotResponse
            ? $"the cluster has no member at {settings.InitialCluster.Self.PeerUrls[0]}; add it first: "
                + $"etcdctl member add {settings.MemberName} --peer-urls={settings.InitialCluster.Self.PeerUrls[0]}"
            : $"could not retrieve cluster information from the given URLs: {string.Join(' ', failures)}");
    }

    // Members respond only to the right cluster name, so try the names in order. The first almost always matches.
    private static async Task<(string Name, NodeId? Self)> QueryClusterNameAndOwnIdAsync(
        EndPoint peerAddress, EndPoint ownAddress, ICertificateSource? certificates, CancellationToken cancellationToken)
    {
        for (int index = 0; ; index++)
        {
            try
            {
                string clusterName = CandidateClusterNames[index];
                return (
                    clusterName,
                    await MemberLookup.FindAsync(clusterName, peerAddress, ownAddress, certificates, cancellationToken).ConfigureAwait(false));
            }
            catch (RaftKvException e) when (index < ForceNewClusterCountMax && e.Error == RaftKvError.InvalidOptions)
            {
                // Try the next name.
            }
        }
    }
}
