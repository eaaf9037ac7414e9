using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Support;

/// <summary>Waits for states of a node, which the project of <see cref="Until"/> must not reference.</summary>
internal static class UntilExtensions
{
    extension(Until)
    {
        /// <summary>
        /// Waits until a new group has written its initial entries and this member has applied them. A sole member then writes nothing more until it
        /// gets a request.
        /// </summary>
        public static Task Bootstrapped(RaftNode node) => Until.True(
            () => node.Status is { } status
                && status.ActiveFormat != LogFormat.First
                && status.Raft.Configuration is var members && members.Incarnations.Length == members.Members().Length
                && status.Raft.Durable == status.Raft.Last.Index && status.Applied == status.Raft.Last.Index,
            "the group is founded");
    }
}
