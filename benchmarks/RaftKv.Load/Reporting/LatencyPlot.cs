using System.Text;

namespace RaftKv.Load.Reporting;

/// <summary>Latency against load as SVG, both on logarithmic scales. It has no background, and colours that show on white and on black.</summary>
internal static class LatencyPlot
{
    private const int Width = 720, Height = 340, Left = 64, Right = 600, Top = 36, Bottom = 288, Inset = 24, LineHeight = 16;
    private const string Ink = "#778089", OwnColor = "#2f81f7", PeerColor = "#d1680f";

    /// <param name="points">For each rate in ascending order, figures in milliseconds that have one peer.</param>
    public static string Draw(IReadOnlyList<(int Rate, Figure P50, Figure P99)> points)
    {
        string peer = points[0].P99.Peers[0].Name;
        Curve[] curves =
        [
            new("raftkv p99", OwnColor, IsDashed: false, [.. points.Select(point => point.P99.Value!.Value)]),
            new("raftkv p50", OwnColor, IsDashed: true, [.. points.Select(point => point.P50.Value!.Value)]),
            new($"{peer} p99", PeerColor, IsDashed: false, [.. points.Select(point => point.P99.Peers[0].Value)]),
            new($"{peer} p50", PeerColor, IsDashed: true, [.. points.Select(point => point.P50.Peers[0].Value)]),
        ];
        double[] steps = [.. Enumerable.Range(-2, 8).SelectMany(power => (double[])[Math.Pow(10, power), 3 * Math.Pow(10, power)])];
        double low = steps.Last(step => step <= curves.Min(curve => curve.Millis.Min()));
        double high = steps.First(step => step > curves.Max(curve => curve.Millis.Max()));
        double[] xs = [.. points.Select(point => Scale(point.Rate, points[0].Rate, points[^1].Rate, Left + Inset, Right))];

        StringBuilder svg = new();
        Add($"""<svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="{Height}" font-family="sans-serif" font-size="14" fill="{Ink}">""");
        Add($"""<text x="8" y="16">Latency in milliseconds, from when a request was due</text>""");
        Add($"""<text x="{(Left + Right) / 2}" y="{Height - 8}" text-anchor="middle">Requests a second</text>""");
        foreach (double step in steps.Where(step => step >= low && step <= high))
        {
            Add($"""<path d="M{Left} {Y(step):0.#}H{Right}" stroke="{Ink}" stroke-opacity="0.3"/>""");
            Add($"""<text x="{Left - 8}" y="{Y(step) + 5:0.#}" text-anchor="end">{Figure.Text(step)}</text>""");
        }
        foreach ((double x, (int rate, _, _)) in xs.Zip(points))
            Add($"""<text x="{x:0.#}" y="{Bottom + 20}" text-anchor="middle">{rate:N0}</text>""");
        double label = 0;
        foreach (Curve curve in curves.OrderByDescending(curve => curve.Millis[^1]))
        {
            string line = string.Join(' ', xs.Zip(curve.Millis, (x, millis) => $"{x:0.#},{Y(millis):0.#}"));
            string dashes = curve.IsDashed ? "6 4" : "none";
            Add($"""<polyline points="{line}" fill="none" stroke="{curve.Color}" stroke-width="2" stroke-dasharray="{dashes}"/>""");
            foreach ((double x, double millis) in xs.Zip(curve.Millis))
                Add($"""<circle cx="{x:0.#}" cy="{Y(millis):0.#}" r="3.5" fill="{curve.Color}"/>""");
            label = Math.Max(label + LineHeight, Y(curve.Millis[^1]) + 5);
            Add($"""<text x="{Right + 12}" y="{label:0.#}" fill="{curve.Color}">{curve.Name}</text>""");
        }
        return svg.Append("</svg>\n").ToString();

        double Y(double millis) => Scale(millis, low, high, Bottom, Top);

        void Add(string element) => svg.Append(element).Append('\n');
    }

    private static double Scale(double value, double low, double high, double from, double to) =>
        from + (to - from) * Math.Log(value / low) / Math.Log(high / low);

    private sealed record Curve(string Name, string Color, bool IsDashed, double[] Millis);
}
