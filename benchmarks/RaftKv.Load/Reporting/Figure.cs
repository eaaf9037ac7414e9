using System.Globalization;
using System.Text.Json.Serialization;

namespace RaftKv.Load.Reporting;

/// <summary>One thing that was measured.</summary>
/// <param name="What">What it is, with its conditions. A table of the manual shows it by having a row that begins with these words.</param>
/// <param name="Measured">The figure with its unit.</param>
/// <param name="Target">What it should be; empty when it stands for comparison only.</param>
/// <param name="Passes">Whether it is; null without a target.</param>
[method: JsonConstructor]
internal sealed record Figure(string What, string Measured, string Target = "", bool? Passes = null)
{
    public Figure(string what, double value, string unit)
        : this(what, Text(value, unit)) => (Value, Unit) = (value, unit);

    /// <summary>The figure as a number, where it is one.</summary>
    public double? Value { get; init; }

    public string Unit { get; init; } = "";

    /// <summary>The same figure of others in the same run.</summary>
    public IReadOnlyList<PeerFigure> Peers { get; init; } = [];

    /// <summary>Whether it tells why there is no figure.</summary>
    public bool IsFailure { get; init; }

    public static Figure AtLeast(string what, double measured, double target, string unit) =>
        new(what, measured, unit) { Target = $"at least {Text(target, unit)}", Passes = measured >= target };

    public static Figure Below(string what, double measured, double target, string unit) =>
        new(what, measured, unit) { Target = $"under {Text(target, unit)}", Passes = measured < target };

    /// <summary>A figure beside another one of the same run, which the words name.</summary>
    public static Figure Against(string what, double measured, double peer, string unit, string target, bool? passes) =>
        new(what, measured, unit) { Peers = [("beside", peer)], Target = target, Passes = passes };

    public static Figure Failure(string what, string reason) => new(what, $"failed: {reason}") { IsFailure = true };

    public static string Text(double value, string unit = "")
    {
        string format = Math.Abs(value) switch { >= 100 => "N0", >= 10 => "0.#", _ => "0.##" };
        return $"{value.ToString(format, CultureInfo.InvariantCulture)}{(unit.StartsWith('/') ? "" : " ")}{unit}".TrimEnd();
    }

    public string TextOf(PeerFigure peer) => peer.Text ?? Text(peer.Value, Unit);

    public string Line()
    {
        string peers = string.Join(", ", Peers.Select(peer =>
            $"{peer.Name} {TextOf(peer)}" + (peer.Value > 0 ? $" = {Value / peer.Value:0.00} x" : "")));
        string verdict = Passes switch { true => ": pass", false => ": miss", null => "" };
        return $"{What,-68}  {Measured,26}  {peers,-44}  {Target}{verdict}".TrimEnd();
    }
}
