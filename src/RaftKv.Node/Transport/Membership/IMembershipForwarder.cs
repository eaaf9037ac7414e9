using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>A transport that sends membership requests to other members.</summary>
internal interface IMembershipForwarder
{
    /// <summary>Returns false if a member is known not to receive membership requests, so that a retry cannot help.</summary>
    bool CanForwardTo(NodeId member);

    /// <summary>Sends a request and waits for the response. Does not throw for network or peer failures, or for cancellation.</summary>
    Task<MembershipCallResult> SendMembershipRequestAsync(NodeId member, EndPoint address, MembershipRequest request, CancellationToken token);
}
