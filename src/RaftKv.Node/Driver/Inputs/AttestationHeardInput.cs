using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>Another member has sent its digest of a slice, or the majority's digest.</summary>
/// <param name="from">The sender.</param>
/// <param name="notice">The digest or verdict.</param>
internal sealed class AttestationHeardInput(NodeId from, AttestationNotice notice) : NodeInput
{
    /// <summary>The sender.</summary>
    public NodeId From { get; } = from;

    /// <summary>The digest or verdict.</summary>
    public AttestationNotice Notice { get; } = notice;
}
