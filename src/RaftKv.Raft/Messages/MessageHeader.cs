namespace RaftKv.Raft.Messages;

/// <summary>The fields that all messages have.</summary>
/// <param name="Group">The group it belongs to.</param>
/// <param name="From">The sender.</param>
/// <param name="To">The recipient.</param>
/// <param name="Term">
/// The sender's term; in a pre-vote request and a granted pre-vote, the term that the campaign would enter.
/// </param>
/// <param name="Incarnation">The sender's disk identity, which changes if the member loses its disk. It is 0 if the sender has none.</param>
public readonly record struct MessageHeader(GroupId Group, NodeId From, NodeId To, Term Term, long Incarnation = 0);
