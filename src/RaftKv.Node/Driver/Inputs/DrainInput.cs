namespace RaftKv.Node.Driver;

/// <summary>The application has begun to shut down. The member hands over its vote and leadership, and serves requests until it is stopped.</summary>
/// <param name="graceTicks">For how long from now a stop may wait, if the member's exit would end the quorum.</param>
internal sealed class DrainInput(long graceTicks) : NodeInput
{
    public long GraceTicks => graceTicks;
}
