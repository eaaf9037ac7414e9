using System.Net;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Cli.Takeover;

/// <summary>Builds a server's store and identity file from etcd's files.</summary>
internal static class StoreFromEtcdFilesBuilder
{
    /// <summary>Builds the store in a new folder.</summary>
    /// <returns>A summary of the store's content.</returns>
    /// <exception cref="IOException">The files cannot be taken over, or the folder cannot be written.</exception>
    public static EtcdSummary Build(
        EtcdDirectory source, string storePath, IPEndPoint listenAddress, TimeSpan leaseTtlMin, bool activatesFormats, Action<long>? progress)
    {
        if (source.Members.Members.All(member => member.Id != source.Log.NodeId))
        {
            throw new EtcdFileException(
                source.Database.Path,
                $"belongs to member {source.Log.NodeId:x}, which was removed from its cluster; start with another, empty directory.");
        }
        MemberIdentity identity = new(
            MemberIdentityResolver.InitialClusterName,
            EtcdIds.Node(source.Log.NodeId).Value,
            false,
            source.Members.Members.ToDictionary(
                member => EtcdIds.Node(member.Id).Value, member => MemberEndPoint.Format(EtcdUrlParser.ToDialAddress(member.PeerUrls[0]))));
        KeyValueStoreOptions options = new()
        {
            DataDirectory = storePath,
            ClusterId = identity.StoreName,
            NodeId = new NodeId(identity.NodeId),
            Listen = listenAddress,
            Members = identity.GetInitialAddresses(),
            ActivatesFormats = activatesFormats,
        };
        EtcdSummary summary = EtcdTakeover.Load(source, options, leaseTtlMin, progress);
        MemberIdentityFile.WriteToStoreDirectory(storePath, identity);
        return summary;
    }

    /// <summary>Refuses a store that would reject all puts. A negative quota means that there is none.</summary>
    /// <exception cref="IOException">The store is not below the quota.</exception>
    public static void RequireBelowQuota(EtcdSummary summary, long quotaBytes, bool activatesFormats)
    {
        if (quotaBytes < 0 || summary.StoreBytesUsed < quotaBytes)
            return;
        throw new IOException(
            $"etcd's data takes {summary.StoreBytesUsed} bytes once it is imported, but the quota is {quotaBytes} bytes, so all puts would fail; "
            + "raise --quota-backend-bytes on all members, or delete keys and compact in etcd first. "
            + (activatesFormats ? "" : "Without --activate-formats=false, the data may take less space. ") + "Nothing was changed.");
    }
}
