using Xunit.v3;

namespace RaftKv;

/// <summary>
/// Moves a <see cref="LongAttribute">long</see> or <see cref="ExternalAttribute">external</see> test to <c>.ci/run slow</c>, so that
/// <c>.ci/run</c> stays under an hour. Use it for a test that takes 15 seconds or more on a busy machine.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class SlowAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "Slow")];
}
