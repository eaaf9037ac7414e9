using System.Net;
using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;
using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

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

    // For all names and addresses that are tried at one member. Each needs a handshake, which has a shorter limit of its own.
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The store's cluster name until the first force-new-cluster.</summary>
    public static string InitialClusterName => CandidateClusterNames[0];

    /// <exception cref="SettingsException">The member was not added to the cluster, or no member of the cluster was reachable.</exception>
    public static async Task<MemberIdentity> ResolveAsync(ServerSettings settings, ICertificateSource? certificates, JsonLogger log)
    {
        string dataDirectory = settings.DataDirectory;
        MemberIdentity identity = MemberIdentityFile.Read(dataDirectory) ?? await CreateAsync(settings, certificates).ConfigureAwait(false);
        if (settings.ForcesNewCluster && DataDirectoryLayout.HasStoreFiles(DataDirectoryLayout.StorePath(dataDirectory)))
            return ForceNewCluster(dataDirectory, settings.WalDirectory, identity, RevisionRaise.IfVoterIsDropped);
        if (identity.NextStoreName is null)
            return identity;
        using (IStorageDirectory store = OsDirectory.Open(DataDirectoryLayout.StorePath(dataDirectory)))
        using (DirectoryErrors.LockOrThrow(store))
        {
            // The store's identity is the commit point. Release 0.5 also left the name behind when it refused to force a cluster.
            if (IdentityFile.ReadLatest(store) is not { } storeIdentity)
                return identity;
            if (storeIdentity.ClusterId != identity.NextStoreName)
            {
                log.Warn("an earlier force-new-cluster did not take effect; the member resumes in its old cluster", ("data-dir", dataDirectory));
                MemberIdentityFile.Write(dataDirectory, identity = identity with { NextStoreName = null });
                return identity;
            }
        }
        return ForceNewCluster(dataDirectory, settings.WalDirectory, identity, RevisionRaise.Always);
    }

    // Turns this member into a one-member cluster. The cluster gets a new name, so that the old members cannot disturb it. If this is interrupted
    // after the store has taken that name, the next start completes it.
    public static MemberIdentity ForceNewCluster(
        string dataDirectory, string? logDirectory, MemberIdentity existingIdentity, RevisionRaise raise, bool acceptsDamage = false)
    {
        string nextClusterName = existingIdentity.NextStoreName
            ?? CandidateClusterNames.ElementAtOrDefault(Array.IndexOf(CandidateClusterNames, existingIdentity.StoreName) + 1)
            ?? throw new SettingsException(
                $"a new cluster was already forced {ForceNewClusterCountMax} times, which is the limit; restore a backup instead");
        string storePath = DataDirectoryLayout.StorePath(dataDirectory);
        DataDirectoryLayoutMigrator.RequireMemberStopped(storePath);
        using IStorageDirectory store = OsDirectory.OpenReadOnly(storePath);
        if (IdentityFile.Read(store)?.ClusterId != nextClusterName)
        {
            KeyValueStoreOptions options = new()
            {
                DataDirectory = storePath,
                LogDirectory = WalDirectoryLocator.FindForStoppedMember(storePath, logDirectory),
            };
            ClusterRecovery.ForceNewCluster(
                ForcedClusterStore.CreateNodeOptions(options, isStatedStore: null, raise, acceptsDamage),
                usesRecordedLog: false, nextClusterName,
                beforeCommit: () => MemberIdentityFile.Write(dataDirectory, existingIdentity with { NextStoreName = nextClusterName }));
        }
        MemberIdentity newIdentity = existingIdentity with { StoreName = nextClusterName, NextStoreName = null };
        MemberIdentityFile.Write(dataDirectory, newIdentity);
        return newIdentity;
    }

    // The file may also be lost, or a restore may not have written it yet. A file that contradicts the store would block every later start.
    private static async Task<MemberIdentity> CreateAsync(ServerSettings settings, ICertificateSource? certificates)
    {
        using IStorageDirectory store = OsDirectory.OpenReadOnly(DataDirectoryLayout.StorePath(settings.DataDirectory));
        if (DataDirectorySeeder.IsUnfinished(store))
            throw StartRefusals.UnfinishedRestore(store.Path);
        MemberIdentity identity = settings.JoinsExistingCluster
            ? await QueryPeersForIdentityAsync(settings, certificates).ConfigureAwait(false)
            : CreateBootstrapIdentity(settings);
        if (IdentityFile.ReadLatest(store) is { } storeIdentity)
        {
            identity = storeIdentity.NodeId.Value == identity.NodeId
                ? identity with { StoreName = storeIdentity.ClusterId }
                : throw MemberIdentityFile.LostError(settings.DataDirectory);
        }
        MemberIdentityFile.Write(settings.DataDirectory, identity);
        return identity;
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
