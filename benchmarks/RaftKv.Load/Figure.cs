using System.Globalization;

namespace RaftKv.Load;

/// <summary>One line of the table.</summary>
/// <param name="What">What was measured, with its conditions.</param>
/// <param name="Measured">The figure with its unit.</param>
/// <param name="Target">What it should be; empty when it stands for comparison only.</param>
/// <param name="Passes">Whether it is; null without a target.</param>
internal sealed record Figure(string What, string Measured, string Target = "", bool? Passes = null)
{
    /// <summary>The peer's figure in the same run, with its unit; empty without one.</summary>
    public string Peer { get; init; } = "";

    /// <summary>The figure as a number, where it is compared or plotted.</summary>
    public double? Value { get; init; }

    public double? PeerValue { get; init; }

    public static Figure AtLeast(string what, double measured, double target, string unit) => new(
        what, Text(measured, unit), $"at least {Text(target, unit)}", measured >= target);

    public static Figure Below(string what, double measured, double target, string unit) => new(
        what, Text(measured, unit), $"under {Text(target, unit)}", measured < target);

    /// <summary>A figure beside that of a peer in the same run.</summary>
    public static Figure Against(string what, double measured, double peer, string unit, string target, bool? passes) => new(
        what, string.Create(CultureInfo.InvariantCulture, $"{Text(measured, unit)}; {Text(peer, unit)} ({measured / peer:0.00} x)"), target, passes);

    public static string Text(double value, string unit)
    {
        string format = Math.Abs(value) >= 100 ? "N0" : "0.##";
        return $"{value.ToString(format, CultureInfo.InvariantCulture)}{(unit.StartsWith('/') ? "" : " ")}{unit}".TrimEnd();
    }

    public string Verdict => Passes switch
    {
        true => "pass",
        false => "miss",
        null => "",
    };

    public string Line() => $"{What,-72} {Measured,26} {Peer,26} {(Value / PeerValue is { } ratio ? $"{ratio:0.00} x" : ""),8}  {Target} {Verdict}";

    public string Row() => $"| {What} | {Measured} | {Target} | {Verdict} |";
}
