using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Links;

/// <summary>What a <see cref="LinkMonitor"/> needs of its host.</summary>
internal interface ILinkHost
{
    TimeProvider Clock { get; }

    IHostTransport Transport { get; }

    /// <summary>Runs an action once the log writes that are queued now have ended.</summary>
    void RunAfterLogWrites(Action action);

    /// <summary>Gives all groups the links that have passed a trial.</summary>
    void PostFasterLinks(IReadOnlySet<(NodeId From, NodeId To)> links);

    /// <summary>Gives a message to its group, ahead of the original.</summary>
    void PostUrgentCopy(Message message);
}
