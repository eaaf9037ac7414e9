namespace RaftKv.Node.Transport;

/// <summary>The result of sending a membership request to another member.</summary>
/// <param name="Response">The response, or null if there was none.</param>
/// <param name="MayHaveBeenDelivered">Whether the request may have reached the member.</param>
/// <param name="FailureReason">Why there was no response.</param>
internal readonly record struct MembershipCallResult(MembershipResponse? Response, bool MayHaveBeenDelivered, string FailureReason)
{
    /// <summary>Why the handshake was refused, if it was.</summary>
    public HandshakeRefusalCode RefusalCode { get; init; }
}
