namespace RaftKv.Node.Driver.Inputs;

/// <summary>
/// The application has begun to shut down. The member hands over its voter role and leadership, and serves requests until it is stopped.
/// </summary>
/// <param name="graceTicks">For how many ticks from now a stop may wait, if the member's exit would cost the cluster its quorum.</param>
internal sealed class ApplicationDrainStartedInput(long graceTicks) : NodeInput
{
    public long GraceTicks => graceTicks;

    /// <summary>Whether a leader keeps its roles until this input is repeated without this flag, or a stop is requested.</summary>
    public bool DefersHandover { get; init; }
}
