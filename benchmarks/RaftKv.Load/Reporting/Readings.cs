namespace RaftKv.Load.Reporting;

/// <summary>What was measured of one system. A figure that is added again is a further run of it.</summary>
/// <param name="name">What the system is called where it is a peer.</param>
internal sealed class Readings(string name)
{
    private readonly OrderedDictionary<string, Reading> _readings = [];

    public string Name => name;

    public void Add(string what, double value, string unit, Target? target = null)
    {
        _readings.TryAdd(what, new Reading(unit, target, []));
        _readings[what].Runs.Add(value);
    }

    /// <summary>Each figure as the median of its runs with their range, beside those of the peers that have the same name.</summary>
    public IReadOnlyList<Figure> Beside(params Readings[] peers) => [.. _readings.Select(reading => Compare(reading.Key, reading.Value, peers))];

    /// <summary>The figures of a peer that was measured alone.</summary>
    public IReadOnlyList<Figure> AsPeer() => [.. _readings.Select(reading => reading.Value.ToFigure($"{name}: {reading.Key}"))];

    private static Figure Compare(string what, Reading own, Readings[] peers)
    {
        (string Name, Reading Reading)[] others =
            [.. peers.Where(peer => peer._readings.ContainsKey(what)).Select(peer => (peer.Name, peer._readings[what]))];
        PeerFigure[] beside = [.. others.Select(peer => new PeerFigure(peer.Name, peer.Reading.Median, peer.Reading.Text))];
        Figure figure = own.ToFigure(what) with { Peers = beside };
        Reading? other = others.Where(peer => peer.Name == (own.Target?.Peer ?? peer.Name)).Select(peer => peer.Reading).FirstOrDefault();
        if (own.Target is not { } target || (target.IsRatio && other is null))
            return figure;
        bool passes = target.IsForEachRun && other is not null
            ? own.Runs.Zip(other.Runs, target.IsMet).All(isMet => isMet)
            : target.IsMet(own.Median, other?.Median ?? double.NaN);
        return figure with { Target = target.Text(own.Unit), Passes = passes };
    }

    private sealed record Reading(string Unit, Target? Target, List<double> Runs)
    {
        public double Median => Timing.Median(Runs);

        // Runs that are within a tenth of each other do not differ.
        public string Text => Figure.Text(Median, Unit)
            + (Runs.Max() <= 1.1 * Runs.Min() ? "" : $" ({Figure.Text(Runs.Min())}–{Figure.Text(Runs.Max())})");

        public Figure ToFigure(string what) => new(what, Median, Unit) { Measured = Text };
    }
}
