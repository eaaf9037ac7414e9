using System.Globalization;

namespace RaftKv.Simulator.Floods;

/// <summary>The step <c>send kind callers count valueBytes millis</c>: calls that are spread evenly over a time, or made at once.</summary>
internal sealed record Flood(FloodKind Kind, FloodCallers Callers, int Count, int ValueBytes, int Millis)
{
    public bool IsRemote => Kind is FloodKind.RemotePut or FloodKind.RemoteTransaction or FloodKind.RemoteEnqueue or FloodKind.RemoteGet;

    public bool IsRead => Kind is FloodKind.Get or FloodKind.RemoteGet or FloodKind.Range;

    public bool HasSeveralSteps => Kind is FloodKind.Enqueue or FloodKind.ExpiringPut;

    public static Flood Parse(string[] words)
    {
        int[] numbers = [.. words.Skip(2).Select(static word => int.Parse(word, CultureInfo.InvariantCulture))];
        return new Flood(Enum.Parse<FloodKind>(words[0]), Enum.Parse<FloodCallers>(words[1]), numbers[0], numbers[1], numbers[2]);
    }

    public override string ToString() => $"{Kind} {Callers} {Count} {ValueBytes} {Millis}";
}
