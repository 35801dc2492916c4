import java.io.IOException;
import java.net.InetAddress;
import java.util.Arrays;
import java.util.Random;
import org.acplt.oncrpc.OncRpcClient;
import org.acplt.oncrpc.OncRpcClientAuthUnix;
import org.acplt.oncrpc.OncRpcException;
import org.acplt.oncrpc.OncRpcProtocols;
import org.acplt.oncrpc.XdrAble;
import org.acplt.oncrpc.XdrBufferEncodingStream;
import org.acplt.oncrpc.server.OncRpcCallInformation;
import org.acplt.oncrpc.server.OncRpcServerAuthUnix;
import org.acplt.oncrpc.server.OncRpcServerTransport;
import org.acplt.oncrpc.server.OncRpcServerTransportRegistrationInfo;
import org.acplt.oncrpc.server.OncRpcTcpServerTransport;
import org.acplt.oncrpc.server.OncRpcUdpServerTransport;

/**
 * The other side of the interop tests with Remote Tea: a client and a server of test/support/gauntlet/gauntlet.x, made by jrpcgen.
 *
 * <pre>
 * GauntletPeer client tcp|udp PORT SEED COUNT [sys]   calls a server COUNT times with random values; says "N calls"
 * GauntletPeer server                                 serves on TCP and UDP; says "ready TCPPORT UDPPORT"
 * </pre>
 */
public final class GauntletPeer {
    private static final int BUFFER_BYTES = 8192;

    public static void main(String[] args) throws Exception {
        if (args[0].equals("client")) {
            client(args);
        } else {
            serve();
        }
    }

    private static void client(String[] args) throws Exception {
        int protocol = args[1].equals("tcp") ? OncRpcProtocols.ONCRPC_TCP : OncRpcProtocols.ONCRPC_UDP;
        gauntletClient client =
            new gauntletClient(InetAddress.getByName("127.0.0.1"), gauntlet.GAUNTLET, 2, Integer.parseInt(args[2]), protocol);
        client.getClient().setTimeout(20_000);
        // Without it Java writes and reads bytes of Latin-1.
        client.getClient().setCharacterEncoding("UTF-8");
        if (args.length > 5) {
            client.getClient().setAuth(new OncRpcClientAuthUnix("mars", 1000, 100, new int[] {4, 5}));
        }
        Random random = new Random(Long.parseLong(args[3]));
        int count = Integer.parseInt(args[4]);
        client.GAUNTLET_NULL_2();
        for (int i = 0; i < count; i++) {
            gauntlet_everything sent = Values.everything(random);
            byte[] before = encoded(sent);
            byte[] after = encoded(client.GAUNTLET_EVERYTHING_2(sent));
            if (!Arrays.equals(before, after)) {
                throw new IllegalStateException("call " + i + " came back as something else");
            }
        }
        expectFailure(client.getClient(), 99, OncRpcException.RPC_PROCUNAVAIL);
        try {
            client.GAUNTLET_FAIL_2(0);
            throw new IllegalStateException("GAUNTLET_FAIL did not fail");
        } catch (OncRpcException failure) {
            expect(failure, OncRpcException.RPC_SYSTEMERROR);
        }
        client.close();
        System.out.println(count + " calls");
    }

    private static void expectFailure(OncRpcClient client, int procedure, int reason) throws OncRpcException {
        try {
            client.call(procedure, org.acplt.oncrpc.XdrVoid.XDR_VOID, org.acplt.oncrpc.XdrVoid.XDR_VOID);
            throw new IllegalStateException("procedure " + procedure + " was answered");
        } catch (OncRpcException failure) {
            expect(failure, reason);
        }
    }

    private static void expect(OncRpcException failure, int reason) {
        if (failure.getReason() != reason) {
            throw new IllegalStateException("failed with " + failure.getReason() + ", not " + reason, failure);
        }
    }

    private static byte[] encoded(XdrAble value) throws OncRpcException, IOException {
        XdrBufferEncodingStream stream = new XdrBufferEncodingStream(BUFFER_BYTES);
        stream.setCharacterEncoding("UTF-8");
        stream.beginEncoding(null, 0);
        value.xdrEncode(stream);
        stream.endEncoding();
        return Arrays.copyOf(stream.getXdrData(), stream.getXdrLength());
    }

    private static void serve() throws Exception {
        Server server = new Server();
        OncRpcServerTransportRegistrationInfo[] programs = {
            new OncRpcServerTransportRegistrationInfo(gauntlet.GAUNTLET, 2),
            new OncRpcServerTransportRegistrationInfo(gauntlet.GAUNTLET, 4),
        };
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        OncRpcServerTransport[] transports = {
            new OncRpcTcpServerTransport(server, loopback, 0, programs, BUFFER_BYTES),
            new OncRpcUdpServerTransport(server, loopback, 0, programs, BUFFER_BYTES),
        };
        for (OncRpcServerTransport transport : transports) {
            transport.setCharacterEncoding("UTF-8");
            transport.listen();
        }
        System.out.println("ready " + transports[0].getPort() + " " + transports[1].getPort());
        // Ends when whoever started it closes its standard input, or ends.
        while (System.in.read() >= 0) {
            // nothing is expected
        }
        System.exit(0);
    }

    /** Gives back what it is given. To a caller with a name it gives a short credential. */
    private static final class Server extends gauntletServerStub {
        private int shortCredentials;

        Server() throws OncRpcException, IOException {
            super();
        }

        @Override
        public void dispatchOncRpcCall(OncRpcCallInformation call, int program, int version, int procedure)
                throws OncRpcException, IOException {
            if (call.callMessage.auth instanceof OncRpcServerAuthUnix) {
                shortCredentials += 1;
                ((OncRpcServerAuthUnix) call.callMessage.auth)
                    .setShorthandVerifier(new byte[] {0, 0, 0, (byte) shortCredentials});
            }
            super.dispatchOncRpcCall(call, program, version, procedure);
        }

        @Override public void GAUNTLET_NULL_2() { }
        @Override public gauntlet_scalars GAUNTLET_SCALARS_2(gauntlet_scalars value) { return value; }
        @Override public gauntlet_bytes GAUNTLET_BYTES_2(gauntlet_bytes value) { return value; }
        @Override public gauntlet_arrays GAUNTLET_ARRAYS_2(gauntlet_arrays value) { return value; }
        @Override public gauntlet_choice GAUNTLET_CHOICE_2(gauntlet_choice value) { return value; }
        @Override public gauntlet_flag GAUNTLET_FLAG_2(gauntlet_flag value) { return value; }
        @Override public gauntlet_entry GAUNTLET_LIST_2(gauntlet_entry value) { return value; }
        @Override public gauntlet_tree GAUNTLET_TREE_2(gauntlet_tree value) { return value; }
        @Override public gauntlet_everything GAUNTLET_EVERYTHING_2(gauntlet_everything value) { return value; }
        @Override public void GAUNTLET_FAIL_2(int when) { }
        @Override public int GAUNTLET_ONLY_4(int value) { return value; }
    }
}
