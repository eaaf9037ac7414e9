namespace RaftKv.Load.Reporting;

/// <summary>
/// The pages that show figures. They choose what they show: a row of a table takes the figure whose words are its first cell, and under each
/// further head the peer of that name. A cell with a dash stays as it is. Targets are never written.
/// </summary>
internal sealed class Manual
{
    private const string Benchmarks = "docs/benchmarks.md";
    private const string MethodMark = "<!-- method -->";
    private const string NotCompared = "–";

    private static readonly string[] Pages = ["README.md", Benchmarks];

    private readonly string _root;

    /// <summary>Finds the pages above this program.</summary>
    public Manual()
    {
        string? root = AppContext.BaseDirectory;
        while (root is not null && !File.Exists(Path.Combine(root, Benchmarks)))
            root = Path.GetDirectoryName(root);
        _root = root ?? throw new FileNotFoundException($"No folder above {AppContext.BaseDirectory} has {Benchmarks}: run it in a clone.");
    }

    public void WriteFigures(IReadOnlyList<Figure> figures)
    {
        foreach (string page in Pages)
        {
            Edit(page, lines =>
            {
                string[] heads = [];
                for (int at = 1; at < lines.Length; at++)
                {
                    if (lines[at].StartsWith("|-", StringComparison.Ordinal))
                        heads = Cells(lines[at - 1]);
                    else if (lines[at].StartsWith('|') && figures.FirstOrDefault(figure => figure.What == Cells(lines[at])[0]) is { } figure)
                        lines[at] = Row(figure, heads, Cells(lines[at])) ?? lines[at];
                }
            });
        }
    }

    /// <summary>Replaces the line below the mark.</summary>
    public void WriteMethod(string method) => Edit(Benchmarks, lines => lines[Array.IndexOf(lines, MethodMark) is >= 0 and var mark
        ? mark + 1
        : throw new InvalidDataException($"{Benchmarks} has no line {MethodMark}.")] = method);

    // Null if a peer was not measured: a row never mixes runs.
    private static string? Row(Figure figure, string[] heads, string[] cells)
    {
        string?[] peers =
        [
            .. heads.Zip(
                cells,
                (head, cell) => cell == NotCompared ? cell : figure.Peers.Where(peer => peer.Name == head).Select(figure.TextOf).FirstOrDefault())
                .Skip(2),
        ];
        return peers.Contains(null) ? null : $"| {string.Join(" | ", [figure.What, figure.Measured, .. peers])} |";
    }

    private static string[] Cells(string row) => row.Split('|', StringSplitOptions.TrimEntries)[1..^1];

    private void Edit(string page, Action<string[]> edit)
    {
        string[] lines = File.ReadAllText(Path.Combine(_root, page)).Split('\n');
        edit(lines);
        File.WriteAllText(Path.Combine(_root, page), string.Join('\n', lines));
    }
}
