using System.Globalization;

namespace RaftKv.Testing.Scenarios;

/// <summary>One step of a scenario: a fault, or a client's action.</summary>
/// <param name="AtMicros">The virtual time of the step, in microseconds.</param>
/// <param name="Words">The step as text: a fault, or <c>do client member action</c>.</param>
public sealed record ScenarioStep(long AtMicros, string Words)
{
    /// <summary>Whether the step is a client's action.</summary>
    public bool IsAction => Words.StartsWith("do ", StringComparison.Ordinal);

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"at {AtMicros} {Words}");
}
