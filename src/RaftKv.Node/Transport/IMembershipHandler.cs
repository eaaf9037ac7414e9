namespace RaftKv.Node.Transport;

/// <summary>Handles membership requests from other nodes. Called concurrently.</summary>
internal interface IMembershipHandler
{
    /// <summary>Executes the request if this member leads. Completes within the request timeout.</summary>
    Task<MembershipResponse> HandleRequestAsync(MembershipRequest request);
}
