//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/** Whether a client can reach the cluster. It keeps trying to reconnect while it is DISCONNECTED. */
public enum ConnectionState { CONNECTED, DISCONNECTED, CLOSED }
