namespace RaftKv.Load.Reporting;

/// <summary>What stands beside a <see cref="Figure"/>.</summary>
/// <param name="Name">Whose it is, as the head of a column in the manual names it.</param>
/// <param name="Value">The number, in the figure's unit.</param>
/// <param name="Text">How it is shown, if that is more than the number.</param>
internal sealed record PeerFigure(string Name, double Value, string? Text = null)
{
    public static implicit operator PeerFigure((string Name, double Value) peer) => new(peer.Name, peer.Value);
}
