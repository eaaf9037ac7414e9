using RaftKv.Node.Persistence;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>The response to <see cref="ILogSink.Mend"/> and <see cref="ILogSink.BeginAnew"/>.</summary>
/// <param name="damage">The remaining damage.</param>
internal sealed class RepairDoneInput(GroupDamage damage) : NodeInput
{
    /// <summary>The remaining damage.</summary>
    public GroupDamage Damage { get; } = damage;
}
